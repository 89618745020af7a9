name: Wrong prediction
description: A verdict, a cost, a cause or a fix differs from what your cluster did.
title: "Wrong prediction: "
body:
- type: input
  id: version
  attributes:
    label: Version
    description: The output of `stowplan --version`.
  validations:
    required: true
- type: textarea
  id: answer
  attributes:
    label: The question and its answer
    description: The command or the Simulation, and what it printed. Run it on the anonymized recording, so that the names match.
    render: text
  validations:
    required: true
- type: textarea
  id: reality
  attributes:
    label: What really happened
    description: For example the node count, the bill, or the Events after you applied the change.
  validations:
    required: true
- type: textarea
  id: recording
  attributes:
    label: Anonymized recording
    description: >-
      Run `stowplan snapshot --anonymize --history 24h cluster.stowplan`, put the file into a .zip, and attach it.
      Attachments are public, and the recording still shows sizes and usage; docs/reference/snapshots.md says what it keeps.
      If you cannot share it, describe the node pools and the workload instead.
  validations:
    required: true
- type: input
  id: cluster
  attributes:
    label: Cluster
    description: The provider, the Kubernetes version and the node autoscaler.
    placeholder: EKS 1.34 with Karpenter
