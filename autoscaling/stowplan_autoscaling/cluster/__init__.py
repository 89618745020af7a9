"""This package is a Kubernetes cluster in virtual time, without its autoscalers.

The API server, admission, the controllers of kube-controller-manager, storage and the kubelets belong here.
"""
