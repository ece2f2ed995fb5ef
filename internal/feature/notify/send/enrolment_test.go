package send

import (
	"context"
	"slices"
	"testing"

	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/provider"
)

func TestEachRegistrationOfAPhoneRenewsEnrolments(t *testing.T) {
	simulate(t, "", func(_ context.Context, f *fixture) {
		var renewed []string
		f.devices.RenewEnrolments = func(_ context.Context, user string) error {
			renewed = append(renewed, user)
			return nil
		}
		f.cfg.Devices = devices.New(f.devices)
		app, err := provider.NewApp(provider.Config{Name: "expo", Service: "expo", URL: "http://127.0.0.1:0"})
		f.must(err)
		f.SetApps([]*provider.App{app})
		f.addPhone("ada")
		f.addPhone("ada")
		if want := []string{"ada", "ada"}; !slices.Equal(renewed, want) {
			f.t.Errorf("the enrolments of %q were renewed, want %q", renewed, want)
		}
	})
}
