package browser

import (
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestReleasedSDKWorksWithCurrentNode(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := startSDKSiteFrom(t, releasedSDKProject(t))
		checkHooks(t, b, s)

		p := s.open(b.newTab(t), "ben", "device: true", `watch("feed", gopush.feed("room:3")); watch("answer", gopush.stream("answer:1"))`)
		p.awaitState("feed", "live []")
		p.awaitState("answer", `live "Hello"`)
		p.evaluate(`gopush.publish("room:3", "a")`)
		p.awaitState("feed", "live [a]")
		s.network.Cut()
		s.push("room:3", "b")
		s.write("POST", "answer:1", " again")
		s.network.Release()
		p.awaitState("feed", "live [a b]")
		p.evaluate("answer.stop()")
		p.awaitState("answer", `ended "Hello again" stopped`)
		p.expectValue(`outcome(gopush.publish("news:1", "a"))`, "forbidden")
		p.expectNoErrors()
	})
}

// The check against the released package shows that the app uses nothing newer.
func TestAppForReleasedSDKHasNoTypeErrors(t *testing.T) {
	t.Parallel()
	needSDKProject(t)
	check := func(t *testing.T, project string) {
		t.Parallel()
		dir := t.TempDir()
		testkit.WriteFile(t, filepath.Join(dir, "tsconfig.json"), []byte(`{"compilerOptions": {
			"strict": true, "noEmit": true, "skipLibCheck": true, "types": [],
			"jsx": "react-jsx", "target": "es2022", "module": "preserve"}}`))
		runBuildTool(t, exec.Command("sh", "-ec", `
			cp "$1" "$3"
			ln -s "$(cd "$2" && pwd)/node_modules" "$3"
			"$3/node_modules/.bin/tsc" --project "$3"`, "sh", sdkProject+"/released-app.tsx", project, dir))
	}
	t.Run("current", func(t *testing.T) { check(t, sdkProject) })
	t.Run("released", func(t *testing.T) { check(t, releasedSDKProject(t)) })
}

// releasedSDKProject returns sdkProject as it was in the latest release, with that release's
// package.
func releasedSDKProject(t *testing.T) string {
	t.Helper()
	return filepath.Join(server.ReleasedJavaScript(t), "test/clients/sdk")
}
