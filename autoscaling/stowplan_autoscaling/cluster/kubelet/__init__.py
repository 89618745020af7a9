"""A model of the kubelet: what happens to a pod between its binding and its removal, and when.

`Kubelets` watches pods and nodes of the virtual cluster and writes what the kubelets of Kubernetes v1.37.2 would write,
when they would. What they are told is in `KubeletConfig` and `ImageCatalog`; what containers do, in `ApplicationModel`.
The page docs/contributing/architecture/cluster.md has the table of states and what is left out.
"""
