package deploy

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const chartDir = "../../packaging/helm/gopush"

// object has the fields of all kinds of Kubernetes objects that the tests use.
type object struct {
	Kind     string
	Metadata metadata
	Data     map[string]string // of a ConfigMap
	Spec     struct {
		Replicas         int
		MinReady         int `yaml:"minReadySeconds"`
		ProgressDeadline int `yaml:"progressDeadlineSeconds"`
		Selector         map[string]any
		Template         struct {
			Metadata metadata
			Spec     podSpec
		}
		Endpoints []struct {
			Port, Path    string
			Authorization struct{ Credentials struct{ Name, Key string } }
		}
	}
}

type metadata struct {
	Name   string
	Labels map[string]string
	// The values have the type any, so that a test can tell text from numbers and booleans.
	Annotations map[string]any
}

type podSpec struct {
	GracePeriod int `yaml:"terminationGracePeriodSeconds"`
	Security    struct {
		User  int `yaml:"runAsUser"`
		Group int `yaml:"runAsGroup"`
	} `yaml:"securityContext"`
	Containers   []podContainer
	NodeSelector map[string]any          `yaml:"nodeSelector"`
	PullSecrets  []struct{ Name string } `yaml:"imagePullSecrets"`
	Volumes      []struct {
		Name      string
		ConfigMap *struct{ Name string } `yaml:"configMap"`
		Secret    *struct {
			Name string `yaml:"secretName"`
		}
	}
}

type podContainer struct {
	Image     string
	Lifecycle struct {
		PreStop struct{ Sleep *struct{ Seconds int } } `yaml:"preStop"`
	}
	Env   []variable
	Ports []struct {
		Name   string
		Number int `yaml:"containerPort"`
	}
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	Resources struct{ Requests map[string]string }
	Liveness  probe `yaml:"livenessProbe"`
	Readiness probe `yaml:"readinessProbe"`
}

type variable struct{ Name, Value string }

type probe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

// port returns the number of the port with the given name, or 0.
func (c podContainer) port(name string) int {
	for _, p := range c.Ports {
		if p.Name == name {
			return p.Number
		}
	}
	return 0
}

// manifest holds the objects of a release by kind.
type manifest map[string][]object

// pod returns the pod specification of the release's Deployment.
func (m manifest) pod() podSpec { return m["Deployment"][0].Spec.Template.Spec }

// helm returns a command that runs helm with the chart, and with the image that it requires.
func helm(t *testing.T, verb string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(testenv.Program(t, "helm"), append([]string{verb, chartDir, "--set", "image.repository=registry.example.com/gopush"}, args...)...)
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir())
	return cmd
}

// render lints the chart with the given arguments, and returns the objects that it creates.
func render(t *testing.T, args ...string) manifest {
	t.Helper()
	testkit.RunToEnd(t, helm(t, "lint", append(args, "--strict")...))
	m := manifest{}
	for decoder := yaml.NewDecoder(strings.NewReader(testkit.RunToEnd(t, helm(t, "template", args...)))); ; {
		var o object
		if err := decoder.Decode(&o); errors.Is(err, io.EOF) {
			return m
		} else if err != nil {
			t.Fatal(err)
		}
		m[o.Kind] = append(m[o.Kind], o)
	}
}
