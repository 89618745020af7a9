//go:build !karpenter1.16

package main

import (
	"sigs.k8s.io/karpenter/pkg/cloudprovider"
	"sigs.k8s.io/karpenter/pkg/controllers/disruption"
	"sigs.k8s.io/karpenter/pkg/controllers/dynamicresources/deviceallocation"
	"sigs.k8s.io/karpenter/pkg/controllers/provisioning"
	"sigs.k8s.io/karpenter/pkg/state/virtualpods"
)

func newProvisioner(w *world) *provisioning.Provisioner {
	return provisioning.NewProvisioner(w.c, w.rec, w.cp, w.cluster, w.clk, deviceallocation.NewController(w.c), virtualpods.NewVirtualPodCache(w.c))
}

func newQueue(w *world) *disruption.Queue {
	return disruption.NewQueue(w.c, w.rec, w.cluster, w.clk, w.prov)
}

// keepUsualOfferings does nothing: the catalogue of this release has only spot and on-demand offerings.
func keepUsualOfferings(*cloudprovider.InstanceType) {}
