package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/config"
)

// The grace period of a pod is longer than the time that docs/operate/run.md says a node needs to stop.
func TestGracePeriodFitsDrain(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{nil, {"--set", "drain.delaySeconds=25,drain.timeoutSeconds=600,drain.shutdownSeconds=45"}} {
		pod, times := render(t, args...).pod(), map[string]time.Duration{}
		for _, v := range pod.Containers[0].Env {
			if d, err := time.ParseDuration(v.Value); err == nil {
				times[v.Name] = d
			}
		}
		needed := times["GOPUSH_DRAIN_DELAY"] + times["GOPUSH_DRAIN_TIMEOUT"] + times["GOPUSH_SHUTDOWN_TIMEOUT"]*3/2
		needed += time.Duration(pod.Containers[0].Lifecycle.PreStop.Sleep.Seconds) * time.Second
		if grace := time.Duration(pod.GracePeriod) * time.Second; len(times) != 3 || grace <= needed {
			t.Errorf("with %q, the grace period is %v and the node's times are %v", args, grace, times)
		}
	}
}

// Kubernetes stops the next pod as soon as a new one has been ready for minReadySeconds.
func TestUpdateDrainsOnePodAtATime(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{nil, {"--set", "drain.timeoutSeconds=900"}} {
		m := render(t, args...)
		spec, grace := m["Deployment"][0].Spec, m.pod().GracePeriod
		if spec.MinReady < grace || spec.ProgressDeadline <= spec.MinReady {
			t.Errorf("with %q, the grace period, minReadySeconds and the deadline are %d, %d and %d, want them to ascend",
				args, grace, spec.MinReady, spec.ProgressDeadline)
		}
	}
}

// Some platforms evict a pod that uses more disk space than it has requested.
func TestPodRequestsRoomForItsRecords(t *testing.T) {
	t.Parallel()
	request := render(t).pod().Containers[0].Resources.Requests["ephemeral-storage"]
	records := config.Default().RecordsMaxBytes
	var room config.Bytes
	if err := room.UnmarshalText([]byte(request)); err != nil || room <= records {
		t.Errorf("the pod requests %q of disk space (%v), want more than the %v of its records", request, err, records)
	}
}

// The Services and the disruption budget select the pods of the Deployment.
func TestSelectorsMatchPods(t *testing.T) {
	t.Parallel()
	m := render(t)
	if len(m["Service"]) != 2 || len(m["PodDisruptionBudget"]) != 1 || len(m["ServiceMonitor"]) != 0 {
		t.Fatalf("the release has %+v, want two Services, a PodDisruptionBudget and no ServiceMonitor", m)
	}
	for _, o := range append(m["Service"], m["PodDisruptionBudget"]...) {
		if !selects(o, m["Deployment"][0].Spec.Template.Metadata) {
			t.Errorf("%s %s does not select the pods", o.Kind, o.Metadata.Name)
		}
	}
}

// selects reports whether o has a selector, and the selector matches the labels of target.
func selects(o object, target metadata) bool {
	selector := o.Spec.Selector
	if labels, ok := selector["matchLabels"].(map[string]any); ok {
		selector = labels
	}
	for name, value := range selector {
		if target.Labels[name] != value {
			return false
		}
	}
	return len(selector) > 0
}

// The Helm values under "tls" configure a certificate for the listener that clients connect to.
func TestChartSetsUpTLS(t *testing.T) {
	t.Parallel()
	const want = ":6969?tls_cert=/run/secrets/gopush/cert.pem&tls_key=/run/secrets/gopush/key.pem"
	env := render(t, "--set", "tls.certEntry=cert.pem,tls.keyEntry=key.pem").pod().Containers[0].Env
	if !slices.Contains(env, variable{"GOPUSH_PUBLIC", want}) {
		t.Errorf("the environment is %v, want GOPUSH_PUBLIC=%s", env, want)
	}
}

// A mistake in the values fails the installation, with an error that names the value.
func TestChartRefusesBadValues(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"image.repository=":                            "Set image.repository",
		"replicaCount=5":                               "replicaCount",
		"drain.timeoutSeconds=2m":                      "timeoutSeconds",
		"tls.certEntry=cert.pem":                       "Set tls.keyEntry",
		`config=public = [":443"]`:                     "Remove public from config",
		`config=cluster.registry = "etcd://etcd:2379"`: "Remove cluster.registry from config",
		"config.log_level=debug":                       "Set store in config",
		"image.repository=gopush:1,image.tag=2":        "already has a tag",
		"config=store: postgres":                       "not valid TOML",
	} {
		if output, err := helm(t, "template", "--set", setting).CombinedOutput(); err == nil || !strings.Contains(string(output), want) {
			t.Errorf("helm template --set %s: %v\n%s\nwant an error with %q", setting, err, output, want)
		}
	}
}
