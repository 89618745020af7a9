"""The horizontal pod autoscaler of Kubernetes v1.37.2: objects, admission, and the controller as pure functions."""
