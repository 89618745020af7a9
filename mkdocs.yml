# The manual as a site: `make docs` builds it with Zensical. Pages link to files outside docs/, so it
# first copies them all to docs_dir.
site_name: Stowplan
docs_dir: build/manual
site_dir: build/site
theme:
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]
plugins:
- search
- offline
# The addresses that pages had in earlier releases.
- redirects:
    redirect_maps:
      docs/architecture/cluster.md: docs/contributing/architecture/cluster.md
      docs/architecture/cosim.md: docs/contributing/architecture/cosim.md
      docs/architecture/demand.md: docs/contributing/architecture/demand.md
      docs/architecture/experiment.md: docs/contributing/architecture/experiment.md
      docs/architecture/operator.md: docs/contributing/architecture/operator.md
      docs/architecture/overview.md: docs/contributing/architecture/overview.md
      docs/architecture/plan.md: docs/contributing/architecture/plan.md
      docs/architecture/scheduler.md: docs/contributing/architecture/scheduler.md
      docs/architecture/supply.md: docs/contributing/architecture/supply.md
      docs/architecture/worker.md: docs/contributing/architecture/worker.md
      docs/benchmarks.md: docs/contributing/benchmarks.md
      docs/ci.md: docs/pull-requests.md
      docs/data.md: docs/contributing/data.md
      docs/devices.md: docs/reference/devices.md
      docs/extenders.md: docs/reference/extenders.md
      docs/gangs.md: docs/reference/gangs.md
      docs/input-files.md: docs/reference/input-files.md
      docs/kind.md: docs/contributing/kind.md
      docs/live-check.md: docs/contributing/live-check.md
      docs/metrics.md: docs/reference/metrics.md
      docs/providers.md: docs/reference/providers.md
      docs/python-api.md: docs/reference/python-api.md
      docs/report.md: docs/reference/report.md
      docs/rules/drills.md: docs/reference/rules/drills.md
      docs/rules/monthly-cost.md: docs/reference/rules/monthly-cost.md
      docs/rules/one-off-pods.md: docs/reference/rules/one-off-pods.md
      docs/rules/queues.md: docs/reference/rules/queues.md
      docs/rules/review.md: docs/reference/rules/review.md
      docs/rules/sizing.md: docs/reference/rules/sizing.md
      docs/rules/small-run.md: docs/reference/rules/small-run.md
      docs/rules/verdicts.md: docs/reference/rules/verdicts.md
      docs/scheduler-profile.md: docs/reference/scheduler-profile.md
      docs/simulation.md: docs/reference/simulation.md
      docs/volumes.md: docs/reference/volumes.md
      docs/workloads.md: docs/reference/workloads.md
      docs/write-a-simulation.md: docs/compare.md
      docs/decisions/README.md: docs/contributing/decisions.md
      docs/clusters.md: docs/reference/clusters.md
      docs/growth.md: docs/plan.md
      docs/install.md: docs/tutorial.md
      docs/monitoring.md: docs/reference/monitoring.md
      docs/operator.md: docs/reference/operator.md
      docs/simulate.md: docs/why.md
      docs/node-groups.md: docs/karpenter.md
      docs/prices.md: docs/costs.md
      docs/prometheus.md: docs/snapshot.md
nav:
- Home: README.md
- Contents: docs/README.md
- User's guide:
  - Getting started:
    - Installation and tutorial: docs/tutorial.md
    - The bookshop example: examples/bookshop/README.md
    - Snapshots and Prometheus: docs/snapshot.md
  - Concepts:
    - How it works: docs/concepts.md
    - How a verdict is made: docs/judge.md
    - CPU and memory limits: docs/limits.md
    - Accuracy: docs/accuracy.md
  - See the cluster:
    - See who costs what: docs/costs.md
    - Ask why: docs/why.md
  - Predict a change:
    - Plan a change: docs/plan.md
    - Apply, undo, and see whether it paid: docs/undo.md
    - Check pull requests: docs/pull-requests.md
    - Large clusters and long waits: docs/large-clusters.md
  - Save money:
    - Right-size workloads: docs/tune.md
    - Keep the advice in Git: docs/adopt-advice.md
    - Choose a target for a queue worker: docs/queues.md
    - Pack jobs, CI runners and GPUs: docs/jobs.md
    - Node groups and Karpenter: docs/karpenter.md
  - Prepare for trouble:
    - Rehearse faults: docs/drill.md
    - Test real scaling: docs/check.md
  - Simulate your own load:
    - Write a Simulation, and compare candidates: docs/compare.md
  - Run the operator:
    - Install the operator: docs/deploy.md
    - Review the cluster every night: docs/ask-the-operator.md
    - Run a scheduler profile: docs/adopt.md
    - Profile gates: docs/gate.md
    - Node pools: docs/node-pools.md
    - Argo CD: docs/argo-cd.md
    - Security: docs/security.md
  - Get help and upgrade:
    - Troubleshooting: docs/troubleshooting.md
    - Upgrade: docs/upgrade.md
    - Changelog: CHANGELOG.md
- Reference:
  - Commands:
    - Command line: docs/reference/cli.md
    - --set and --patch: docs/reference/set.md
    - What a replay reads and writes: docs/reference/replay.md
    - Options and results of tune: docs/reference/tuning.md
    - Settings and migration of node groups: docs/reference/node-groups.md
    - Queries and exporters: docs/reference/prometheus.md
  - The operator:
    - Status and permissions: docs/reference/operator.md
    - Monitoring: docs/reference/monitoring.md
    - Prepare a cluster for a profile: docs/reference/clusters.md
    - NodePools: docs/reference/node-pools.md
    - The Simulation resource: docs/reference/simulation-resource.md
    - SchedulerProfiles and their workers: docs/reference/scheduler-profile.md
  - Fields:
    - Simulation: docs/reference/simulation-fields.md
    - SchedulerProfile: docs/reference/scheduler-profile-fields.md
    - NodePool: docs/reference/node-pool-fields.md
    - ScalingTest: docs/reference/scaling-test-fields.md
  - What is modelled:
    - What is supported: docs/reference/supported.md
    - Kubernetes versions: docs/reference/kubernetes-versions.md
    - Workloads, the HPA and KEDA: docs/reference/workloads.md
    - Providers: docs/reference/providers.md
    - Volumes: docs/reference/volumes.md
    - Devices: docs/reference/devices.md
    - Gangs: docs/reference/gangs.md
    - Extenders: docs/reference/extenders.md
  - Rules:
    - Verdicts: docs/reference/rules/verdicts.md
    - CPU and memory limits: docs/reference/rules/limits.md
    - Pull requests: docs/reference/rules/review.md
    - An operator's resource: docs/reference/rules/operators.md
    - The rebuilt cluster: docs/reference/rules/rebuilt-cluster.md
    - Webhooks and other controllers: docs/reference/rules/admission.md
    - Causes: docs/reference/rules/causes.md
    - Fixes: docs/reference/rules/fixes.md
    - Drills: docs/reference/rules/drills.md
    - Sizing: docs/reference/rules/sizing.md
    - Queue workers: docs/reference/rules/queues.md
    - Monthly cost: docs/reference/rules/monthly-cost.md
    - The bill: docs/reference/rules/bill.md
    - A run of the changed workloads: docs/reference/rules/small-run.md
    - One-off pods: docs/reference/rules/one-off-pods.md
  - Files and results:
    - Simulations and results: docs/reference/simulation.md
    - Input files: docs/reference/input-files.md
    - What a snapshot holds: docs/reference/snapshots.md
    - The HTML report: docs/reference/report.md
    - Finding codes: docs/reference/findings.md
    - Gap codes: docs/reference/gaps.md
    - Comparison metrics: docs/reference/measures.md
    - Prometheus metrics: docs/reference/metrics.md
  - Python:
    - Python API: docs/reference/python-api.md
    - Python names: docs/reference/python.md
    - Write a plugin: examples/plugins/README.md
- Contributor's guide:
  - Working on Stowplan:
    - Set-up and tests: CONTRIBUTING.md
    - Test on kind: docs/contributing/kind.md
    - Decisions: docs/contributing/decisions.md
    - Security policy: SECURITY.md
  - Architecture:
    - docs/contributing/architecture/overview.md
    - scheduler/README.md
    - autoscaling/README.md
    - operator/README.md
    - docs/contributing/architecture/plan.md
    - docs/contributing/architecture/experiment.md
    - docs/contributing/architecture/cost.md
    - docs/contributing/architecture/cosim.md
    - docs/contributing/architecture/cluster.md
    - docs/contributing/architecture/demand.md
    - docs/contributing/architecture/supply.md
    - docs/contributing/architecture/scheduler.md
    - docs/contributing/architecture/operator.md
    - docs/contributing/architecture/worker.md
  - Trials:
    - Live checks: docs/contributing/live-check.md
    - Benchmarks: docs/contributing/benchmarks.md
    - Third-party data: docs/contributing/data.md
