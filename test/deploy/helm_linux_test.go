package deploy

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// nodeSpec returns the container specification of a pod. The argument secrets names a directory
// with one file for each entry of the Kubernetes Secret that the manual tells users to create.
func (m manifest) nodeSpec(t *testing.T, secrets string) containerSpec {
	t.Helper()
	pod := m.pod()
	spec := containerSpec{user: fmt.Sprintf("%d:%d", pod.Security.User, pod.Security.Group), files: map[string][]byte{}}
	for _, v := range pod.Containers[0].Env {
		spec.env = append(spec.env, v.Name+"="+v.Value)
	}
	mounts := map[string]string{}
	for _, mount := range pod.Containers[0].Mounts {
		mounts[mount.Name] = mount.Path
	}
	entries, err := os.ReadDir(secrets)
	if err != nil {
		t.Fatal(err)
	}
	for _, volume := range pod.Volumes {
		if configMap := m["ConfigMap"][0]; volume.ConfigMap != nil && volume.ConfigMap.Name == configMap.Metadata.Name {
			for name, text := range configMap.Data {
				spec.files[path.Join(mounts[volume.Name], name)] = []byte(text)
			}
		}
		if volume.Secret != nil && volume.Secret.Name == "gopush" {
			for _, e := range entries {
				spec.files[path.Join(mounts[volume.Name], e.Name())] = readFile(t, filepath.Join(secrets, e.Name()))
			}
		}
	}
	return spec
}

// The pods of the chart, installed as the manual says, form a cluster. They pass their probes, give
// their metrics to Prometheus, and keep all messages when a rolling update replaces a pod.
func TestChartRunsCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	values, secrets := filepath.Join(dir, "values.yaml"), filepath.Join(dir, "secrets")
	writeFile(t, values, []byte(testkit.DocsBlock(t, page, "yaml values")))
	m, n := render(t, "--values", values, "--set", "drain.delaySeconds=0"), newNetwork(t)
	runDocsBlock(t, dir, "sh helm-secrets", "?sslmode=verify-full", "")
	n.startPostgres("db.example.com", "gopush_node", "PASSWORD")

	spec, ports := m.nodeSpec(t, secrets), m.pod().Containers[0]
	if spec.user != imageUser {
		t.Errorf("the pods run as %s, want the image's user %s", spec.user, imageUser)
	}
	url := func(c *container, port string) string { return "http://" + c.Addr(ports.port(port)) }
	awaitProbes := func(c *container) {
		for _, p := range []probe{ports.Liveness, ports.Readiness} {
			testkit.Eventually(t, c.Name+" passes "+p.Get.Path, func() bool {
				return n.do("GET", url(c, p.Get.Port)+p.Get.Path, "", "").Status == http.StatusOK
			})
		}
	}
	var pods []*container
	for i := range m["Deployment"][0].Spec.Replicas {
		pods = append(pods, n.startContainer(fmt.Sprintf("gopush-7d4b9c8f6d-old%d", i), spec))
	}
	for _, pod := range pods {
		awaitProbes(pod)
	}
	b := backend{n, url(pods[1], "admin"), readAPIKey(t, secrets)}
	b.awaitNodes(pods...)
	s := b.subscribe(url(pods[2], "public"), "user-17")
	b.push("user-17", "before the update")
	b.expectErasureOfInbox()

	monitor := m["ServiceMonitor"][0]
	if !slices.ContainsFunc(m["Service"], func(s object) bool { return selects(monitor, s.Metadata) }) {
		t.Error("the ServiceMonitor selects no Service")
	}
	endpoint := monitor.Spec.Endpoints[0]
	metricsURL := url(pods[0], endpoint.Port) + endpoint.Path
	metricsKey := strings.TrimSpace(string(readFile(t, filepath.Join(secrets, endpoint.Authorization.Credentials.Key))))
	n.expect(http.StatusUnauthorized, "GET", metricsURL, "", "")
	if metrics := n.expect(http.StatusOK, "GET", metricsURL, metricsKey, ""); !strings.Contains(metrics.Body, "\ngopush_ready 1\n") {
		t.Errorf("the metrics lack gopush_ready 1:\n%s", metrics.Body)
	}

	replacement := n.startContainer("gopush-5f6c7b9d84-new0", spec)
	awaitProbes(replacement)
	pods[0].stop(t)
	b.awaitNodes(replacement, pods[1], pods[2])
	b.push("user-17", "after the update")
	s.await("before the update", "after the update")
	b.subscribe(url(replacement, "public"), "user-17").await("before the update", "after the update")
}
