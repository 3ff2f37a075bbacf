// Tests Consul's testutil package with registry installed as the "consul" binary.
// Servers that join must see the keys and services of the first server.
package interop

import (
	"encoding/json"
	"testing"

	"github.com/hashicorp/consul/sdk/testutil"
	"github.com/hashicorp/consul/sdk/testutil/retry"
)

func start(t *testing.T, bootstrap bool) *testutil.TestServer {
	var server *testutil.TestServer
	// Retry, as Consul's tests do. testutil waits only two seconds for a server to start, which a busy host can exceed.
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
			t.Error("failed to stop the server:", err)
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
				r.Fatal("unexpected checks for web: ", checks, err)
			}
		})
	}
}
