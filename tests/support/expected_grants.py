"""The RBAC grants that the operator's list of rights stands for."""

from __future__ import annotations

from deploy.manifests import OWN_NAMESPACE, Grant
from stowplan_operator.api.rights import Right, Scope


def expected(rights: tuple[Right, ...]) -> set[Grant]:
    namespaces = {Scope.CLUSTER: "", Scope.OWN: OWN_NAMESPACE, Scope.DEFAULT: "default"}
    return {
        (
            namespaces[right.scope],
            right.group,
            f"{right.resource}/{right.subresource}" if right.subresource else right.resource,
            right.verb,
            right.name,
        )
        for right in rights
    }
