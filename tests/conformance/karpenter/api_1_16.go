//go:build karpenter1.16

package main

import (
	"github.com/samber/lo"
	corev1 "k8s.io/api/core/v1"

	kwok "sigs.k8s.io/karpenter/kwok/cloudprovider"
	v1 "sigs.k8s.io/karpenter/pkg/apis/v1"
	"sigs.k8s.io/karpenter/pkg/cloudprovider"
	"sigs.k8s.io/karpenter/pkg/controllers/disruption"
	"sigs.k8s.io/karpenter/pkg/controllers/dynamicresources/deviceallocation"
	"sigs.k8s.io/karpenter/pkg/controllers/provisioning"
	"sigs.k8s.io/karpenter/pkg/scheduling"
	"sigs.k8s.io/karpenter/pkg/state/virtualpods"
)

// The prediction store and the back-off of drift belong to feature gates that are off.

func newProvisioner(w *world) *provisioning.Provisioner {
	return provisioning.NewProvisioner(w.c, w.rec, w.cp, w.cluster, w.clk, deviceallocation.NewController(w.c), virtualpods.NewVirtualPodCache(w.c), nil)
}

func newQueue(w *world) *disruption.Queue {
	return disruption.NewQueue(w.c, w.rec, w.cluster, w.clk, w.prov, nil)
}

// keepUsualOfferings drops kwok's example of a provider's own capacity type, so that all releases get one catalogue.
func keepUsualOfferings(it *cloudprovider.InstanceType) {
	it.Offerings = lo.Reject(it.Offerings, func(o *cloudprovider.Offering, _ int) bool {
		return o.CapacityType() == kwok.CapacityTypeOnDemandAlt
	})
	it.Requirements.Add(scheduling.NewRequirement(v1.CapacityTypeLabelKey, corev1.NodeSelectorOpNotIn, kwok.CapacityTypeOnDemandAlt))
}
