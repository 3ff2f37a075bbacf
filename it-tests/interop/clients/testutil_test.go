// Consul's own package for Go tests, with registry as the program "consul": servers that join know the first one's keys and services.
package interop

import (
	"encoding/json"
	"testing"

	"github.com/hashicorp/consul/sdk/testutil"
	"github.com/hashicorp/consul/sdk/testutil/retry"
)

func start(t *testing.T, bootstrap bool) *testutil.TestServer {
	var server *testutil.TestServer
	// The package waits for two seconds, as long as a start may take on a busy machine. Consul's own tests try again, too.
	retry.RunWith(retry.ThreeTimes(), t, func(r *retry.R) {
		var err error
		server, err = testutil.NewTestServerConfigT(t, func(config *testutil.TestServerConfig) {
			config.Bootstrap = bootstrap
			config.Autopilot = &testutil.TestAutopilotConfig{ServerStabilizationTime: "0s"}
		})
		if err != nil {
			r.Fatal(err)
		}
	})
	t.Cleanup(func() {
		if err := server.Stop(); err != nil {
			t.Error("the server does not stop as it should:", err)
		}
	})
	return server
}

func TestServersJoin(t *testing.T) {
	first := start(t, true)
	first.WaitForLeader(t)
	first.SetKVString(t, "orders/tea", "2")
	first.AddService(t, "web", testutil.HealthPassing, []string{"v1"})
	for range 2 {
		joined := start(t, false)
		first.JoinLAN(t, joined.LANAddr)
		joined.WaitForVoting(t)
		if value := joined.GetKVString(t, "orders/tea"); value != "2" {
			t.Errorf("orders/tea is %q", value)
		}
		retry.Run(t, func(r *retry.R) {
			response, err := joined.HTTPClient.Get("http://" + joined.HTTPAddr + "/v1/health/checks/web")
			if err != nil {
				r.Fatal(err)
			}
			defer response.Body.Close()
			var checks []struct{ Status string }
			err = json.NewDecoder(response.Body).Decode(&checks)
			if err != nil || len(checks) != 1 || checks[0].Status != testutil.HealthPassing {
				r.Fatal("the checks of web: ", checks, err)
			}
		})
	}
}
