// The workloads that need more than nodes and pods: volumes, devices, preemption. feature_rate.py has the same ones.
package main

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

const (
	diskDriver = "csi.example.com"
	gpuDriver  = "gpu.example.com"
)

func named(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name, UID: types.UID(name), ResourceVersion: "1"}
}

// featureObjects is what the API server holds besides nodes and pods.
func featureObjects() (found []runtime.Object) {
	switch *workload {
	case "volumes":
		found = append(found, &storagev1.StorageClass{ObjectMeta: named("", "disk"), Provisioner: diskDriver,
			VolumeBindingMode: ptr(storagev1.VolumeBindingWaitForFirstConsumer),
			AllowedTopologies: []corev1.TopologySelectorTerm{{MatchLabelExpressions: []corev1.TopologySelectorLabelRequirement{
				{Key: "topology.kubernetes.io/zone", Values: []string{"zone-0", "zone-1"}}}}}})
		for i := range *nodes {
			found = append(found, &storagev1.CSINode{ObjectMeta: named("", fmt.Sprintf("node-%d", i)), Spec: storagev1.CSINodeSpec{
				Drivers: []storagev1.CSINodeDriver{{Name: diskDriver, Allocatable: &storagev1.VolumeNodeResources{Count: ptr(int32(25))}}}}})
		}
		for i := range *initial + *pods {
			found = append(found, &corev1.PersistentVolumeClaim{ObjectMeta: named("default", fmt.Sprintf("claim-%d", i)),
				Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: ptr("disk"), AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
					Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{"storage": resource.MustParse("10Gi")}}}})
		}
	case "devices":
		found = append(found, &resourcev1.DeviceClass{ObjectMeta: named("", "gpu"), Spec: resourcev1.DeviceClassSpec{
			Selectors: selector(`device.driver == "gpu.example.com"`)}})
		for i := range *nodes {
			name := fmt.Sprintf("node-%d", i)
			slice := &resourcev1.ResourceSlice{ObjectMeta: named("", name), Spec: resourcev1.ResourceSliceSpec{Driver: gpuDriver, NodeName: &name,
				Pool: resourcev1.ResourcePool{Name: name, Generation: 1, ResourceSliceCount: 1}}}
			for d := range 8 {
				slice.Spec.Devices = append(slice.Spec.Devices, resourcev1.Device{Name: fmt.Sprintf("gpu-%d", d),
					Capacity: map[resourcev1.QualifiedName]resourcev1.DeviceCapacity{"memory": {Value: resource.MustParse("80Gi")}}})
			}
			found = append(found, slice)
		}
		for i := range *initial + *pods {
			found = append(found, &resourcev1.ResourceClaim{ObjectMeta: named("default", fmt.Sprintf("claim-%d", i)),
				Spec: resourcev1.ResourceClaimSpec{Devices: resourcev1.DeviceClaim{Requests: []resourcev1.DeviceRequest{{Name: "gpu",
					Exactly: &resourcev1.ExactDeviceRequest{DeviceClassName: "gpu", AllocationMode: resourcev1.DeviceAllocationModeExactCount, Count: int64(1 + i%2),
						Selectors: selector(`device.capacity["gpu.example.com"].memory.compareTo(quantity("40Gi")) >= 0`)}}}}}})
		}
	}
	return found
}

func selector(expression string) []resourcev1.DeviceSelector {
	return []resourcev1.DeviceSelector{{CEL: &resourcev1.CELDeviceSelector{Expression: expression}}}
}

// withFeature gives pod i what its workload is about.
func withFeature(p *corev1.Pod, i int) {
	claim := fmt.Sprintf("claim-%d", i)
	switch *workload {
	case "volumes":
		p.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}
	case "devices":
		p.Spec.ResourceClaims = []corev1.PodResourceClaim{{Name: "gpu", ResourceClaimName: &claim}}
	case "preemption":
		p.Spec.Priority = ptr(int32(100))
		p.Spec.Containers[0].Resources.Requests["cpu"] = resource.MustParse("8")
	}
}

// fullNodes has four pods of low priority on every node, and hears of their deletion.
type fullNodes struct {
	sched   *scheduler.Scheduler
	victims map[string]*corev1.Pod
	deleted chan string
}

func fill(logger klog.Logger, sched *scheduler.Scheduler, client *fake.Clientset) *fullNodes {
	full := &fullNodes{sched, map[string]*corev1.Pod{}, make(chan string, 16)}
	for i := range 4 * *nodes {
		p := pod(i)
		p.Name = fmt.Sprintf("low-%d", i)
		p.UID, p.Spec.NodeName, p.Spec.Priority = types.UID(p.Name), fmt.Sprintf("node-%d", i/4), ptr(int32(0))
		p.Status.StartTime = ptr(metav1.Unix(1_700_000_000, 0))
		full.victims[p.Name] = p
		check(sched.Cache.AddPod(logger, p))
	}
	client.PrependReactor("*", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		if deletion, ok := action.(clienttesting.DeleteActionImpl); ok {
			full.deleted <- deletion.Name
		}
		return true, &corev1.Pod{}, nil
	})
	return full
}

// preempt runs the cycle that fails, and nominates the pod once its victim is gone.
func (full *fullNodes) preempt(ctx context.Context, p *corev1.Pod, state fwk.CycleState, failure error) {
	var fit *framework.FitError
	if !errors.As(failure, &fit) {
		check(fmt.Errorf("pod %s should not fit: %v", p.Name, failure))
	}
	result, status := full.sched.Profiles[corev1.DefaultSchedulerName].RunPostFilterPlugins(ctx, state, p, fit.Diagnosis.NodeToStatus)
	check(status.AsError())
	check(full.sched.Cache.RemovePod(klog.FromContext(ctx), full.victims[<-full.deleted]))
	p.Status.NominatedNodeName = result.NominatedNodeName
}
