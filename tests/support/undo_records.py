"""The undo of a change that the cluster of examples/question has."""

import json

_PATH = ["spec", "template", "spec", "containers", {"name": "web"}, "resources", "requests", "cpu"]
_WEB = {
    "apiVersion": "apps/v1",
    "target": ["Deployment", "shop", "web"],
    "fields": [{"path": _PATH, "old": "1500m", "new": "900m"}],
}
SMALLER_REQUEST = json.dumps(
    {
        "schema": "stowplan.io/undo/v1",
        "digest": "",
        "prediction": {"saving": 70, "cost": 290, "currency": "USD"},
        "objects": [_WEB],
    }
)
