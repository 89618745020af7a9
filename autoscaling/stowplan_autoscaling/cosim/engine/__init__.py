"""This package simulates demand, pods, controllers, scheduler, kubelets and autoscalers on one virtual clock."""
