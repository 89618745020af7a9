// Command karpenter-oracle runs real Karpenter core code (sigs.k8s.io/karpenter) in process on JSON scenarios.
//
// It builds one in-memory world per run (controller-runtime fake client, Karpenter cluster state, the kwok cloud
// provider catalogue) and calls either Provisioner.Schedule or the disruption methods. Nothing is re-implemented here:
// the program only translates JSON to objects and results to JSON. See ../README.md.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"sort"
	"strings"
	"time"

	"github.com/awslabs/operatorpkg/status"
	"github.com/samber/lo"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	crlog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/go-logr/logr"

	kwok "sigs.k8s.io/karpenter/kwok/cloudprovider"
	kwokoptions "sigs.k8s.io/karpenter/kwok/options"
	v1 "sigs.k8s.io/karpenter/pkg/apis/v1"
	"sigs.k8s.io/karpenter/pkg/cloudprovider"
	"sigs.k8s.io/karpenter/pkg/controllers/disruption"
	"sigs.k8s.io/karpenter/pkg/controllers/provisioning"
	pscheduling "sigs.k8s.io/karpenter/pkg/controllers/provisioning/scheduling"
	"sigs.k8s.io/karpenter/pkg/controllers/state"
	"sigs.k8s.io/karpenter/pkg/events"
	"sigs.k8s.io/karpenter/pkg/operator/injection"
	"sigs.k8s.io/karpenter/pkg/operator/options"
	"sigs.k8s.io/karpenter/pkg/state/cost"
)

var epoch = time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC) // a Monday

// ---------------------------------------------------------------- input

type Workload struct {
	Name        string              `json:"name"`
	Replicas    *int                `json:"replicas,omitempty"`
	Labels      map[string]string   `json:"labels,omitempty"`
	Annotations map[string]string   `json:"annotations,omitempty"`
	Owner       string              `json:"owner,omitempty"` // ReplicaSet (default) | StatefulSet | DaemonSet | None
	AgeSeconds  int                 `json:"ageSeconds,omitempty"`
	Requests    corev1.ResourceList `json:"requests,omitempty"`
	Spec        corev1.PodSpec      `json:"spec,omitempty"`
}

type NodeSpec struct {
	Name           string            `json:"name"`
	NodePool       string            `json:"nodePool,omitempty"`
	InstanceType   string            `json:"instanceType"`
	Zone           string            `json:"zone"`
	CapacityType   string            `json:"capacityType"`
	Initialized    *bool             `json:"initialized,omitempty"`
	Consolidatable *bool             `json:"consolidatable,omitempty"`
	Drifted        bool              `json:"drifted,omitempty"`
	NotReady       bool              `json:"notReady,omitempty"`
	Deleting       bool              `json:"deleting,omitempty"`
	AgeSeconds     int               `json:"ageSeconds,omitempty"`
	LastPodEvent   *int              `json:"lastPodEventSecondsAgo,omitempty"`
	Labels         map[string]string `json:"labels,omitempty"`
	Annotations    map[string]string `json:"annotations,omitempty"`
	Taints         []corev1.Taint    `json:"taints,omitempty"`
	Pods           []Workload        `json:"pods,omitempty"`

	pods []*corev1.Pod
}

type Scenario struct {
	ID            string                         `json:"id"`
	Title         string                         `json:"title"`
	Tags          []string                       `json:"tags,omitempty"`
	Action        string                         `json:"action"` // provision | disrupt
	Steps         int                            `json:"steps,omitempty"`
	Options       ScenarioOptions                `json:"options,omitempty"`
	InstanceTypes []string                       `json:"instanceTypes,omitempty"`
	Unavailable   []map[string]string            `json:"unavailableOfferings,omitempty"`
	NodePools     []v1.NodePool                  `json:"nodePools"`
	DaemonSets    []Workload                     `json:"daemonSets,omitempty"`
	PDBs          []policyv1.PodDisruptionBudget `json:"pdbs,omitempty"`
	Nodes         []*NodeSpec                    `json:"nodes,omitempty"`
	Pending       []Workload                     `json:"pending,omitempty"`

	StorageClasses []storagev1.StorageClass       `json:"storageClasses,omitempty"`
	Volumes        []corev1.PersistentVolume      `json:"persistentVolumes,omitempty"`
	Claims         []corev1.PersistentVolumeClaim `json:"persistentVolumeClaims,omitempty"`
	CSINodes       []storagev1.CSINode            `json:"csiNodes,omitempty"`
	// By instance type, then by CSI driver.
	AttachLimits map[string]map[string]int `json:"volumeAttachmentLimits,omitempty"`
}

type ScenarioOptions struct {
	PreferencePolicy string `json:"preferencePolicy,omitempty"`
	MinValuesPolicy  string `json:"minValuesPolicy,omitempty"`
	SpotToSpot       bool   `json:"spotToSpotConsolidation,omitempty"`
	Workers          int    `json:"workers,omitempty"`
}

// ---------------------------------------------------------------- clock that never blocks

type jumpClock struct{ *clocktesting.FakeClock }

func (c jumpClock) After(d time.Duration) <-chan time.Time {
	c.FakeClock.Step(d)
	ch := make(chan time.Time, 1)
	ch <- c.FakeClock.Now()
	return ch
}

// podIndexClient answers "pods of node X" from a map. The fake client scans every pod for each such list, which is
// quadratic at 1,000 nodes; the world does not change within a run, so the answers are the same.
type podIndexClient struct {
	client.Client
	byNode map[string][]*corev1.Pod
}

func (c podIndexClient) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if pl, ok := list.(*corev1.PodList); ok {
		lopts := client.ListOptions{}
		lopts.ApplyOptions(opts)
		if lopts.FieldSelector != nil {
			if node, found := lopts.FieldSelector.RequiresExactMatch("spec.nodeName"); found {
				for _, p := range c.byNode[node] {
					pl.Items = append(pl.Items, *p.DeepCopy())
				}
				return nil
			}
		}
	}
	return c.Client.List(ctx, list, opts...)
}

type nopRecorder struct{ msgs *[]string }

func (r nopRecorder) Publish(evts ...events.Event) {
	if r.msgs == nil {
		return
	}
	for _, e := range evts {
		o, ok := e.InvolvedObject.(client.Object)
		if !ok {
			continue
		}
		*r.msgs = append(*r.msgs, fmt.Sprintf("%s %s: %s", o.GetName(), e.Reason, e.Message))
	}
}

// ---------------------------------------------------------------- world

type world struct {
	ctx     context.Context
	clk     jumpClock
	c       client.Client
	cp      *kwokProvider
	cluster *state.Cluster
	prov    *provisioning.Provisioner
	rec     nopRecorder
	cc      *cost.ClusterCost
	its     []*cloudprovider.InstanceType
	byName  map[string]*cloudprovider.InstanceType
}

// kwokProvider embeds the real kwok provider; only the catalogue may be narrowed per scenario.
type kwokProvider struct{ *kwok.CloudProvider }

func must(err error) {
	if err != nil {
		panic(err)
	}
}

var uidCounter int

func nextUID() types.UID {
	uidCounter++
	return types.UID(fmt.Sprintf("00000000-0000-0000-0000-%012d", uidCounter))
}

func expand(ws []Workload, node string) []*corev1.Pod {
	var out []*corev1.Pod
	for _, w := range ws {
		n := 1
		if w.Replicas != nil {
			n = *w.Replicas
		}
		for i := 0; i < n; i++ {
			out = append(out, makePod(w, fmt.Sprintf("%s-%d", w.Name, i), node))
		}
	}
	return out
}

func makePod(w Workload, name, node string) *corev1.Pod {
	spec := *w.Spec.DeepCopy()
	if len(spec.Containers) == 0 {
		spec.Containers = []corev1.Container{{Name: "c", Image: "pause", Resources: corev1.ResourceRequirements{Requests: w.Requests.DeepCopy()}}}
	}
	spec.NodeName = node
	// "{pod}" in a claim's name gives each replica a claim of its own, as a StatefulSet does.
	for _, v := range spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			v.PersistentVolumeClaim.ClaimName = strings.ReplaceAll(v.PersistentVolumeClaim.ClaimName, "{pod}", name)
		}
	}
	p := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Namespace: "default", UID: nextUID(),
			Labels: lo.Assign(map[string]string{}, w.Labels), Annotations: lo.Assign(map[string]string{}, w.Annotations),
			CreationTimestamp: metav1.NewTime(epoch.Add(-time.Duration(w.AgeSeconds) * time.Second)),
		},
		Spec: spec,
	}
	owner := w.Owner
	if owner == "" {
		owner = "ReplicaSet"
	}
	if owner != "None" {
		api := "apps/v1"
		if owner == "Node" {
			api = "v1"
		}
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: api, Kind: owner, Name: w.Name, UID: types.UID("owner-" + w.Name), Controller: lo.ToPtr(true), BlockOwnerDeletion: lo.ToPtr(true)}}
	}
	if node == "" {
		p.Status = corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable}}}
	} else {
		p.Status = corev1.PodStatus{Phase: corev1.PodRunning, StartTime: &p.CreationTimestamp, Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}, {Type: corev1.PodReady, Status: corev1.ConditionTrue}}}
	}
	return p
}

func build(s *Scenario, pending []*corev1.Pod, msgs *[]string) *world {
	opts := &options.Options{
		CPURequests: 1000, BatchMaxDuration: 10 * time.Second, BatchIdleDuration: time.Second,
		PreferencePolicy: options.PreferencePolicyRespect, MinValuesPolicy: options.MinValuesPolicyStrict, IgnoreDRARequests: true,
		FeatureGates: options.FeatureGates{ReservedCapacity: true, SpotToSpotConsolidation: s.Options.SpotToSpot},
	}
	if s.Options.PreferencePolicy != "" {
		opts.PreferencePolicy = options.PreferencePolicy(s.Options.PreferencePolicy)
	}
	if s.Options.MinValuesPolicy != "" {
		opts.MinValuesPolicy = options.MinValuesPolicy(s.Options.MinValuesPolicy)
	}
	if s.Options.Workers > 0 {
		opts.CPURequests = int64(s.Options.Workers) * 1000
	}
	ctx := crlog.IntoContext(context.Background(), logr.Discard())
	ctx = options.ToContext(injection.WithControllerName(ctx, "oracle"), opts)
	ctx = kwokoptions.ToContext(ctx, &kwokoptions.Options{})
	its, err := kwok.ConstructInstanceTypes(ctx)
	must(err)
	if len(s.InstanceTypes) > 0 {
		its = lo.Filter(its, func(it *cloudprovider.InstanceType, _ int) bool { return lo.Contains(s.InstanceTypes, it.Name) })
	}
	for _, it := range its {
		keepUsualOfferings(it)
	}
	for _, u := range s.Unavailable {
		for _, it := range its {
			if t := u["instanceType"]; t != "" && t != it.Name {
				continue
			}
			for _, o := range it.Offerings {
				if z := u["zone"]; z != "" && z != o.Zone() {
					continue
				}
				if ct := u["capacityType"]; ct != "" && ct != o.CapacityType() {
					continue
				}
				o.Available = false
			}
		}
	}
	clk := jumpClock{clocktesting.NewFakeClock(epoch)}
	b := fake.NewClientBuilder().WithScheme(scheme.Scheme).
		WithStatusSubresource(&v1.NodeClaim{}, &v1.NodePool{}).
		WithIndex(&corev1.Pod{}, "spec.nodeName", func(o client.Object) []string { return []string{o.(*corev1.Pod).Spec.NodeName} }).
		WithIndex(&corev1.Node{}, "spec.providerID", func(o client.Object) []string { return []string{o.(*corev1.Node).Spec.ProviderID} }).
		WithIndex(&storagev1.VolumeAttachment{}, "spec.nodeName", func(o client.Object) []string { return []string{o.(*storagev1.VolumeAttachment).Spec.NodeName} }).
		WithIndex(&v1.NodeClaim{}, "status.providerID", func(o client.Object) []string { return []string{o.(*v1.NodeClaim).Status.ProviderID} })

	w := &world{ctx: ctx, clk: clk, its: its, byName: map[string]*cloudprovider.InstanceType{}, rec: nopRecorder{msgs}}
	for _, it := range its {
		w.byName[it.Name] = it
		it.VolumeAttachmentLimits = s.AttachLimits[it.Name]
	}
	objs := storageObjects(s)
	poolByName := map[string]*v1.NodePool{}
	for i := range s.NodePools {
		np := s.NodePools[i].DeepCopy()
		if np.UID == "" {
			np.UID = types.UID("np-" + np.Name)
		}
		if np.Spec.Template.Spec.NodeClassRef == nil {
			np.Spec.Template.Spec.NodeClassRef = &v1.NodeClassReference{Group: "karpenter.kwok.sh", Kind: "KWOKNodeClass", Name: "default"}
		}
		d := &np.Spec.Disruption
		if d.ConsolidationPolicy == "" {
			d.ConsolidationPolicy = v1.ConsolidationPolicyWhenEmptyOrUnderutilized
		}
		if d.ConsolidateAfter.Duration == nil && len(d.ConsolidateAfter.Raw) == 0 {
			d.ConsolidateAfter = v1.MustParseNillableDuration("0s")
		}
		if d.Budgets == nil {
			d.Budgets = []v1.Budget{{Nodes: "10%"}}
		}
		if np.Spec.Template.Spec.ExpireAfter.Duration == nil && len(np.Spec.Template.Spec.ExpireAfter.Raw) == 0 {
			np.Spec.Template.Spec.ExpireAfter = v1.MustParseNillableDuration("720h")
		}
		np.Status.Conditions = []status.Condition{
			{Type: "ValidationSucceeded", Status: metav1.ConditionTrue, Reason: "x", LastTransitionTime: metav1.NewTime(epoch)},
			{Type: "NodeClassReady", Status: metav1.ConditionTrue, Reason: "x", LastTransitionTime: metav1.NewTime(epoch)},
			{Type: "Ready", Status: metav1.ConditionTrue, Reason: "x", LastTransitionTime: metav1.NewTime(epoch)},
		}
		poolByName[np.Name] = np
		objs = append(objs, np)
	}
	var dss []*appsv1.DaemonSet
	for _, d := range s.DaemonSets {
		p := makePod(d, d.Name, "")
		dss = append(dss, &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Name: d.Name, Namespace: "default", UID: nextUID()},
			Spec: appsv1.DaemonSetSpec{Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: d.Labels}, Spec: p.Spec}}})
		objs = append(objs, dss[len(dss)-1])
	}
	for i := range s.PDBs {
		p := s.PDBs[i].DeepCopy()
		p.Namespace = "default"
		objs = append(objs, p)
	}
	var nodes []*corev1.Node
	var ncs []*v1.NodeClaim
	var pods []*corev1.Pod
	for _, n := range s.Nodes {
		node, nc := makeNode(w, n, poolByName[n.NodePool])
		nodes = append(nodes, node)
		objs = append(objs, node)
		if nc != nil {
			ncs = append(ncs, nc)
			objs = append(objs, nc)
		}
		pods = append(pods, n.pods...)
	}
	pods = append(pods, pending...)
	for _, p := range pods {
		objs = append(objs, p.DeepCopy())
	}
	byNode := map[string][]*corev1.Pod{}
	for _, p := range pods {
		byNode[p.Spec.NodeName] = append(byNode[p.Spec.NodeName], p)
	}
	w.c = podIndexClient{b.WithObjects(objs...).Build(), byNode}
	w.cp = &kwokProvider{kwok.NewCloudProvider(ctx, w.c, its)}
	w.cluster = state.NewCluster(clk, w.c, w.cp)
	w.cc = cost.NewClusterCost(ctx, w.cp, w.c)
	for _, np := range poolByName {
		w.cc.UpdateOfferings(ctx, np, its)
	}
	for _, nc := range ncs {
		w.cluster.UpdateNodeClaim(nc.DeepCopy())
		must(w.cc.UpdateNodeClaim(ctx, nc.DeepCopy()))
	}
	for i, n := range nodes {
		must(w.cluster.UpdateNode(ctx, n.DeepCopy()))
		if s.Nodes[i].Deleting {
			w.cluster.MarkForDeletion(n.Spec.ProviderID)
		}
	}
	for _, p := range pods {
		must(w.cluster.UpdatePod(ctx, p.DeepCopy()))
	}
	for _, d := range dss {
		must(w.cluster.UpdateDaemonSet(ctx, d.DeepCopy()))
	}
	w.prov = newProvisioner(w)
	if !w.cluster.Synced(ctx) {
		panic("cluster state not synced")
	}
	return w
}

func storageObjects(s *Scenario) []client.Object {
	var objs []client.Object
	for i := range s.StorageClasses {
		objs = append(objs, s.StorageClasses[i].DeepCopy())
	}
	for i := range s.Volumes {
		objs = append(objs, s.Volumes[i].DeepCopy())
	}
	for i := range s.Claims {
		claim := s.Claims[i].DeepCopy()
		claim.Namespace = "default"
		objs = append(objs, claim)
	}
	for i := range s.CSINodes {
		objs = append(objs, s.CSINodes[i].DeepCopy())
	}
	return objs
}

// Get ignores the namespace of a PersistentVolume, as a real client does. Karpenter passes
// the pod's, and the fake client would not find the volume.
func (c podIndexClient) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if _, ok := obj.(*corev1.PersistentVolume); ok {
		key.Namespace = ""
	}
	return c.Client.Get(ctx, key, obj, opts...)
}

func makeNode(w *world, n *NodeSpec, np *v1.NodePool) (*corev1.Node, *v1.NodeClaim) {
	it := w.byName[n.InstanceType]
	if it == nil {
		panic("unknown instance type " + n.InstanceType)
	}
	labels := map[string]string{}
	if np != nil {
		labels = lo.Assign(labels, np.Spec.Template.Labels)
		labels[v1.NodePoolLabelKey] = np.Name
	}
	for _, r := range it.Requirements {
		if r.Len() == 1 && r.Operator() == corev1.NodeSelectorOpIn {
			labels[r.Key] = r.Values()[0]
		}
	}
	labels[corev1.LabelInstanceTypeStable] = it.Name
	labels[corev1.LabelTopologyZone] = n.Zone
	labels[v1.CapacityTypeLabelKey] = n.CapacityType
	labels[corev1.LabelHostname] = n.Name
	labels = lo.Assign(labels, n.Labels)
	init := n.Initialized == nil || *n.Initialized
	if np != nil {
		labels[v1.NodeRegisteredLabelKey] = "true"
		if init {
			labels[v1.NodeInitializedLabelKey] = "true"
		}
	}
	var taints []corev1.Taint
	if np != nil {
		taints = append(taints, np.Spec.Template.Spec.Taints...)
	}
	taints = append(taints, n.Taints...)
	created := metav1.NewTime(epoch.Add(-time.Duration(lo.Ternary(n.AgeSeconds > 0, n.AgeSeconds, 3600)) * time.Second))
	node := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: n.Name, UID: types.UID("node-" + n.Name), Labels: labels, Annotations: lo.Assign(map[string]string{}, n.Annotations), CreationTimestamp: created},
		Spec:       corev1.NodeSpec{ProviderID: "kwok://" + n.Name, Taints: taints},
		Status: corev1.NodeStatus{Capacity: it.Capacity.DeepCopy(), Allocatable: it.Allocatable().DeepCopy(), Phase: corev1.NodeRunning,
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: lo.Ternary(n.NotReady, corev1.ConditionFalse, corev1.ConditionTrue)}}},
	}
	if np == nil {
		return node, nil
	}
	cond := func(t string) status.Condition {
		return status.Condition{Type: t, Status: metav1.ConditionTrue, Reason: t, LastTransitionTime: created}
	}
	nc := &v1.NodeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: "nc-" + n.Name, UID: types.UID("nc-" + n.Name), Labels: lo.Assign(map[string]string{}, labels), Annotations: lo.Assign(map[string]string{}, n.Annotations), CreationTimestamp: created},
		Spec:       v1.NodeClaimSpec{NodeClassRef: np.Spec.Template.Spec.NodeClassRef, ExpireAfter: np.Spec.Template.Spec.ExpireAfter, Taints: np.Spec.Template.Spec.Taints},
		Status: v1.NodeClaimStatus{ProviderID: node.Spec.ProviderID, NodeName: n.Name, Capacity: it.Capacity.DeepCopy(), Allocatable: it.Allocatable().DeepCopy(),
			Conditions: []status.Condition{cond(v1.ConditionTypeLaunched), cond(v1.ConditionTypeRegistered)}},
	}
	if init {
		nc.Status.Conditions = append(nc.Status.Conditions, cond(v1.ConditionTypeInitialized), cond("Ready"))
	}
	if n.Consolidatable == nil || *n.Consolidatable {
		nc.Status.Conditions = append(nc.Status.Conditions, cond(v1.ConditionTypeConsolidatable))
	}
	if n.Drifted {
		nc.Status.Conditions = append(nc.Status.Conditions, cond(v1.ConditionTypeDrifted))
	}
	if n.LastPodEvent != nil {
		nc.Status.LastPodEventTime = metav1.NewTime(epoch.Add(-time.Duration(*n.LastPodEvent) * time.Second))
	}
	return node, nc
}

// ---------------------------------------------------------------- output

type ReqOut struct {
	Key       string   `json:"key"`
	Operator  string   `json:"operator"`
	Values    []string `json:"values,omitempty"`
	MinValues *int     `json:"minValues,omitempty"`
}
type ClaimOut struct {
	NodePool      string            `json:"nodePool"`
	Pods          []string          `json:"pods"`
	Requests      map[string]string `json:"requests"`
	Requirements  []ReqOut          `json:"requirements"`
	Taints        []corev1.Taint    `json:"taints,omitempty"`
	InstanceTypes []string          `json:"instanceTypes"` // ascending (price, name)
	Launch        *LaunchOut        `json:"launch"`
}
type LaunchOut struct {
	Price        float64  `json:"price"`
	Types        []string `json:"types"`         // every type that reaches the price
	CapacityType []string `json:"capacityTypes"` // of those offerings
	Zones        []string `json:"zones"`
}
type Summary struct {
	Claims      []string       `json:"claims"` // sorted "pool|pods|price|cheapest type"
	NewPods     int            `json:"newPods"`
	Existing    map[string]int `json:"existing,omitempty"`
	Failed      int            `json:"failed"`
	HourlyPrice float64        `json:"hourlyPrice"`
}
type ProvisionOut struct {
	NewNodeClaims []ClaimOut          `json:"newNodeClaims"`
	Existing      map[string][]string `json:"existing,omitempty"`
	Errors        map[string]string   `json:"errors,omitempty"`
}
type CandidateOut struct {
	Node           string  `json:"node"`
	Pool           string  `json:"pool"`
	Price          float64 `json:"price"`
	DisruptionCost float64 `json:"disruptionCost"`
	Ratio          float64 `json:"ratio"`
}
type ScoreOut struct {
	Savings    float64 `json:"savingsFraction"`
	Disruption float64 `json:"disruptionFraction"`
	Score      float64 `json:"score"`
	Approved   bool    `json:"approved"`
}
type CommandOut struct {
	Decision    string              `json:"decision"`
	Nodes       []string            `json:"nodes"` // sorted
	Replacement []ClaimOut          `json:"replacement,omitempty"`
	Moves       map[string][]string `json:"moves,omitempty"` // existing node -> pods
	Savings     float64             `json:"savings"`
	Scores      map[string]ScoreOut `json:"scores,omitempty"`
}
type MethodOut struct {
	Reason     string         `json:"reason"`
	Type       string         `json:"type,omitempty"`
	Budget     map[string]int `json:"budget,omitempty"`
	Candidates []CandidateOut `json:"candidates"`
	Command    *CommandOut    `json:"command,omitempty"`
}
type StepOut struct {
	Methods []MethodOut `json:"methods"`
	Events  []string    `json:"events,omitempty"`
}

func claimOut(n *pscheduling.NodeClaim) ClaimOut {
	o := ClaimOut{NodePool: n.NodePoolName, Requests: map[string]string{}, Taints: n.Spec.Taints}
	for _, p := range n.Pods {
		o.Pods = append(o.Pods, p.Name)
	}
	sort.Strings(o.Pods)
	for k, q := range n.Spec.Resources.Requests {
		o.Requests[string(k)] = q.String()
	}
	for k, r := range n.Requirements {
		if k == corev1.LabelHostname || k == corev1.LabelInstanceTypeStable {
			continue
		}
		v := append([]string{}, r.Values()...)
		sort.Strings(v)
		nsr := r.NodeSelectorRequirement()
		o.Requirements = append(o.Requirements, ReqOut{Key: k, Operator: string(nsr.Operator), Values: v, MinValues: r.MinValues()})
	}
	sort.Slice(o.Requirements, func(i, j int) bool { return o.Requirements[i].Key < o.Requirements[j].Key })
	type tp struct {
		n string
		p float64
	}
	var tps []tp
	best := 0.0
	found := false
	for _, it := range n.InstanceTypeOptions {
		p, ok := 0.0, false
		for _, of := range it.Offerings.Available().Compatible(n.Requirements) {
			if !ok || of.Price < p {
				p, ok = of.Price, true
			}
		}
		if !ok {
			continue
		}
		tps = append(tps, tp{it.Name, p})
		if !found || p < best {
			best, found = p, true
		}
	}
	sort.Slice(tps, func(i, j int) bool {
		if tps[i].p != tps[j].p {
			return tps[i].p < tps[j].p
		}
		return tps[i].n < tps[j].n
	})
	for _, t := range tps {
		o.InstanceTypes = append(o.InstanceTypes, t.n)
	}
	if found {
		l := &LaunchOut{Price: best}
		for _, it := range n.InstanceTypeOptions {
			hit := false
			for _, of := range it.Offerings.Available().Compatible(n.Requirements) {
				if of.Price == best {
					hit = true
					l.Zones = append(l.Zones, of.Zone())
					l.CapacityType = append(l.CapacityType, of.CapacityType())
				}
			}
			if hit {
				l.Types = append(l.Types, it.Name)
			}
		}
		l.Zones, l.CapacityType, l.Types = uniqSorted(l.Zones), uniqSorted(l.CapacityType), uniqSorted(l.Types)
		o.Launch = l
	}
	return o
}

func uniqSorted(s []string) []string { s = lo.Uniq(s); sort.Strings(s); return s }

func provisionOut(r pscheduling.Results) ProvisionOut {
	o := ProvisionOut{Existing: map[string][]string{}, Errors: map[string]string{}, NewNodeClaims: []ClaimOut{}}
	for _, n := range r.NewNodeClaims {
		o.NewNodeClaims = append(o.NewNodeClaims, claimOut(n))
	}
	sort.Slice(o.NewNodeClaims, func(i, j int) bool { return o.NewNodeClaims[i].Pods[0] < o.NewNodeClaims[j].Pods[0] })
	for _, e := range r.ExistingNodes {
		if len(e.Pods) == 0 {
			continue
		}
		var ps []string
		for _, p := range e.Pods {
			ps = append(ps, p.Name)
		}
		sort.Strings(ps)
		o.Existing[e.Name()] = ps
	}
	for p, err := range r.PodErrors {
		o.Errors[p.Name] = errClass(err.Error())
	}
	return o
}

// errClass keeps only the first clause, because the tail prints maps in random order.
func errClass(s string) string {
	for _, k := range []string{"would violate topology", "unsatisfiable topology constraint", "did not tolerate", "incompatible requirements", "no instance type", "exceed limits", "node limits have been exhausted", "minValues", "filtered out all"} {
		if strings.Contains(s, k) {
			return k
		}
	}
	if len(s) > 120 {
		s = s[:120]
	}
	return s
}

func summarize(o ProvisionOut) Summary {
	s := Summary{Existing: map[string]int{}, Failed: len(o.Errors)}
	for _, c := range o.NewNodeClaims {
		t, p := "", 0.0
		if c.Launch != nil {
			t, p = c.Launch.Types[0], c.Launch.Price
		}
		s.Claims = append(s.Claims, fmt.Sprintf("%s|%d|%.6f|%s", c.NodePool, len(c.Pods), p, t))
		s.NewPods += len(c.Pods)
		s.HourlyPrice += p
	}
	sort.Strings(s.Claims)
	for n, p := range o.Existing {
		s.Existing[n] = len(p)
	}
	s.HourlyPrice = float64(int64(s.HourlyPrice*1e9+0.5)) / 1e9
	return s
}

type RunOut struct {
	Provision *ProvisionOut `json:"provision,omitempty"`
	Steps     []StepOut     `json:"steps,omitempty"`
}

func runOnce(s *Scenario, withEvents bool) RunOut {
	uidCounter = 0
	for _, n := range s.Nodes {
		n.pods = expand(n.Pods, n.Name)
	}
	pending := expand(s.Pending, "")
	if s.Action == "provision" {
		w := build(s, pending, nil)
		r, err := w.prov.Schedule(w.ctx)
		must(err)
		o := provisionOut(r)
		return RunOut{Provision: &o}
	}
	steps := s.Steps
	if steps == 0 {
		steps = 1
	}
	cur := *s
	cur.Nodes = append([]*NodeSpec{}, s.Nodes...)
	var out RunOut
	for k := 0; k < steps; k++ {
		var msgs []string
		w := build(&cur, pending, &msgs)
		st, cmd := disruptOnce(w)
		if withEvents {
			st.Events = uniqSorted(msgs)
		}
		out.Steps = append(out.Steps, st)
		if cmd == nil {
			break
		}
		apply(&cur, w, *cmd, k)
	}
	return out
}

// disruptOnce mirrors one pass of disruption.Controller: methods in order, first one with a command wins.
func disruptOnce(w *world) (StepOut, *disruption.Command) {
	q := newQueue(w)
	methods := disruption.NewMethods(w.ctx, w.clk, w.cluster, w.c, w.prov, w.cp, w.rec, q)
	st := StepOut{}
	for _, m := range methods {
		if m.ConsolidationType() == "" && m.Reason() == v1.DisruptionReasonDrifted && fmt.Sprintf("%T", m) == "*disruption.StaticDrift" {
			continue
		}
		cands, totals, err := disruption.GetCandidatesWithTotals(w.ctx, w.cluster, w.c, w.rec, w.clk, w.cp, m.ShouldDisrupt, m.Class(), q, w.cc)
		must(err)
		mo := MethodOut{Reason: string(m.Reason()), Type: m.ConsolidationType(), Candidates: []CandidateOut{}}
		for _, c := range cands {
			mo.Candidates = append(mo.Candidates, CandidateOut{c.Name(), c.NodePool.Name, c.Price, c.RescheduleDisruptionCost, c.SavingsRatio()})
		}
		sort.Slice(mo.Candidates, func(i, j int) bool {
			if mo.Candidates[i].Ratio != mo.Candidates[j].Ratio {
				return mo.Candidates[i].Ratio > mo.Candidates[j].Ratio
			}
			return mo.Candidates[i].Node < mo.Candidates[j].Node
		})
		if len(cands) == 0 {
			st.Methods = append(st.Methods, mo)
			continue
		}
		if t, ok := m.(disruption.NodePoolTotalsSetter); ok {
			t.SetNodePoolTotals(totals)
		}
		b, err := disruption.BuildDisruptionBudgetMapping(w.ctx, w.cluster, w.clk, w.c, w.cp, w.rec, m.Reason())
		must(err)
		mo.Budget = lo.Assign(map[string]int{}, b)
		cmds, err := m.ComputeCommands(w.ctx, b, cands...)
		must(err)
		cmds = lo.Filter(cmds, func(c disruption.Command, _ int) bool { return c.Decision() != disruption.NoOpDecision })
		if len(cmds) > 0 {
			cmd := cmds[0]
			co := &CommandOut{Decision: string(cmd.Decision()), Savings: cmd.EstimatedSavings(), Moves: map[string][]string{}}
			co.Nodes = cmd.SourceNodeNames()
			sort.Strings(co.Nodes)
			for _, r := range cmd.Replacements {
				co.Replacement = append(co.Replacement, claimOut(r.NodeClaim))
			}
			for _, e := range cmd.Results.ExistingNodes {
				for _, p := range e.Pods {
					co.Moves[e.Name()] = append(co.Moves[e.Name()], p.Name)
				}
				sort.Strings(co.Moves[e.Name()])
			}
			if _, per := disruption.EvaluateBalancedMove(w.ctx, cmd, totals); len(per) > 0 {
				co.Scores = map[string]ScoreOut{}
				for k, v := range per {
					co.Scores[k] = ScoreOut{v.SavingsFraction, v.DisruptionFraction, v.Score(), v.Approved()}
				}
			}
			mo.Command = co
			st.Methods = append(st.Methods, mo)
			return st, &cmd
		}
		st.Methods = append(st.Methods, mo)
	}
	return st, nil
}

// apply turns the command into the next world: candidates leave, the replacement arrives as its cheapest offering
// (ties: smallest type name, then smallest zone), pods go where the simulation put them.
func apply(s *Scenario, w *world, cmd disruption.Command, step int) {
	gone := map[string]bool{}
	for _, n := range cmd.SourceNodeNames() {
		gone[n] = true
	}
	podOf := map[string]*corev1.Pod{}
	for _, n := range s.Nodes {
		if gone[n.Name] {
			for _, p := range n.pods {
				podOf[p.Name] = p
			}
		}
	}
	var nodes []*NodeSpec
	for _, n := range s.Nodes {
		if !gone[n.Name] {
			c := *n
			c.pods = append([]*corev1.Pod{}, n.pods...)
			nodes = append(nodes, &c)
		}
	}
	move := func(n *NodeSpec, name string) {
		if p, ok := podOf[name]; ok {
			q := p.DeepCopy()
			q.Spec.NodeName = n.Name
			n.pods = append(n.pods, q)
			delete(podOf, name)
		}
	}
	for _, e := range cmd.Results.ExistingNodes {
		for _, p := range e.Pods {
			for _, n := range nodes {
				if n.Name == e.Name() {
					move(n, p.Name)
				}
			}
		}
	}
	for i, r := range cmd.Replacements {
		o := claimOut(r.NodeClaim)
		n := &NodeSpec{Name: fmt.Sprintf("repl-%d-%d", step, i), NodePool: o.NodePool, InstanceType: o.Launch.Types[0], Zone: o.Launch.Zones[0], CapacityType: o.Launch.CapacityType[0]}
		for _, p := range r.Pods {
			move(n, p.Name)
		}
		nodes = append(nodes, n)
	}
	s.Nodes = nodes
}

type Variant struct {
	Count  int     `json:"count"`
	Result RunOut  `json:"result"`
	Sum    Summary `json:"summary,omitempty"`
}
type Golden struct {
	Scenario      json.RawMessage `json:"scenario"`
	Runs          int             `json:"runs"`
	Deterministic bool            `json:"deterministic"`
	SameSummary   bool            `json:"sameSummary"`
	Variants      []Variant       `json:"variants"`
}

func dsum(r RunOut) Summary {
	if r.Provision != nil {
		return summarize(*r.Provision)
	}
	s := Summary{}
	for i, st := range r.Steps {
		c := "none"
		for _, m := range st.Methods {
			if m.Command != nil {
				rp := ""
				for _, x := range m.Command.Replacement {
					rp += fmt.Sprintf("->%s|%.6f", x.NodePool, x.Launch.Price)
				}
				c = fmt.Sprintf("%s/%s %s %d%s", m.Reason, m.Type, m.Command.Decision, len(m.Command.Nodes), rp)
				s.HourlyPrice -= m.Command.Savings
			}
		}
		s.Claims = append(s.Claims, fmt.Sprintf("step%02d %s", i, c))
	}
	s.HourlyPrice = float64(int64(s.HourlyPrice*1e9-0.5)) / 1e9
	return s
}

func main() {
	runs := flag.Int("runs", 8, "repeats per scenario")
	ev := flag.Bool("events", false, "record events")
	maxVar := flag.Int("max-variants", 4, "variants stored")
	flag.Parse()
	dec := json.NewDecoder(os.Stdin)
	var raws []json.RawMessage
	must(dec.Decode(&raws))
	enc := json.NewEncoder(os.Stdout)
	enc.SetEscapeHTML(false)
	for _, raw := range raws {
		g := Golden{Scenario: raw, Runs: *runs}
		idx := map[string]int{}
		sums := map[string]bool{}
		for i := 0; i < *runs; i++ {
			var s Scenario
			d := json.NewDecoder(bytes.NewReader(raw))
			d.DisallowUnknownFields()
			if err := d.Decode(&s); err != nil {
				fmt.Fprintln(os.Stderr, string(raw))
				panic(err)
			}
			r := runOnce(&s, *ev)
			b, _ := json.Marshal(r)
			sum := dsum(r)
			sb, _ := json.Marshal(sum)
			sums[string(sb)] = true
			if j, ok := idx[string(b)]; ok {
				if j >= 0 {
					g.Variants[j].Count++
				}
				continue
			}
			if len(g.Variants) < *maxVar {
				idx[string(b)] = len(g.Variants)
				g.Variants = append(g.Variants, Variant{1, r, sum})
			} else {
				idx[string(b)] = -1
			}
		}
		g.Deterministic = len(idx) == 1
		g.SameSummary = len(sums) == 1
		must(enc.Encode(g))
	}
}
