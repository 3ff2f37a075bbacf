// Reads the stub endpoints, and those with placeholders for absent features, with Consul's Go client.
// Each argument is the address of an agent. The program fails if a response does not decode.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/hashicorp/consul/api"
)

const wait = 200 * time.Millisecond

var failed bool

// fail reports an error with the line number of the request.
func fail(err error) {
	failed = true
	log.Output(3, err.Error())
}

// decodes takes the results of a request, of which the last is the error.
func decodes(results ...any) {
	if err, ok := results[len(results)-1].(error); ok {
		fail(err)
	}
}

// blocks verifies that a watch of an empty list waits instead of polling.
func blocks[T any](list func(string, *api.QueryOptions) ([]T, *api.QueryMeta, error), name string) {
	start := time.Now()
	items, meta, err := list(name, &api.QueryOptions{WaitIndex: 1, WaitTime: wait})
	if err != nil {
		fail(err)
	} else if len(items) > 0 || meta.LastIndex != 1 || !meta.KnownLeader || time.Since(start) < wait {
		fail(fmt.Errorf("got %v with %+v after %v", items, meta, time.Since(start)))
	}
}

func read(client *api.Client) {
	agent, catalog, operator, acl := client.Agent(), client.Catalog(), client.Operator(), client.ACL()
	decodes(agent.Self())
	decodes(agent.Host())
	decodes(agent.Version())
	decodes(agent.Metrics())
	decodes(agent.Members(false))
	decodes(agent.Members(true))
	decodes(agent.Services())
	decodes(agent.Service("web", nil))
	decodes(agent.Checks())
	decodes(agent.AgentHealthServiceByName("web"))
	decodes(catalog.Datacenters())
	decodes(catalog.Nodes(nil))
	for _, name := range []string{"consul", "web", "missing"} {
		decodes(catalog.Service(name, "", nil))
		decodes(catalog.Connect(name, "", nil))
		decodes(client.Health().Service(name, "", false, nil))
		decodes(client.Health().Connect(name, "", false, nil))
		decodes(client.Health().Ingress(name, false, nil))
	}
	for _, name := range []string{"n1", "missing"} {
		decodes(catalog.Node(name, nil))
		decodes(catalog.NodeServiceList(name, nil))
		decodes(client.Session().Node(name, nil))
	}
	decodes(client.Coordinate().Datacenters())
	decodes(client.Coordinate().Nodes(nil))
	decodes(client.Coordinate().Update(&api.CoordinateEntry{Node: "n1"}, nil))
	decodes(operator.KeyringList(nil))
	decodes(operator.RaftGetConfiguration(nil))
	decodes(operator.RaftGetConfiguration(&api.QueryOptions{AllowStale: true}))
	decodes(operator.AutopilotGetConfiguration(nil))
	decodes(operator.AutopilotServerHealth(nil))
	decodes(operator.AutopilotState(nil))
	decodes(operator.Usage(nil))
	decodes(acl.Replication(nil))
	decodes(acl.TokenReadSelf(nil))
	decodes(acl.TokenList(nil))
	decodes(acl.PolicyList(nil))
	decodes(acl.RoleList(nil))
	decodes(acl.AuthMethodList(nil))
	decodes(acl.BindingRuleList("", nil))
	decodes(acl.TemplatedPolicyList(nil))
	decodes(client.Event().Fire(&api.UserEvent{Name: "deploy"}, nil))
	decodes(client.Event().List("", nil))
	decodes(client.PreparedQuery().List(nil))
	decodes(client.Txn().Txn(api.TxnOps{}, nil))
	blocks(catalog.GatewayServices, "gateway")
	blocks(client.ConfigEntries().List, api.ServiceDefaults)
	blocks(func(_ string, options *api.QueryOptions) ([]*api.Peering, *api.QueryMeta, error) {
		return client.Peerings().List(context.Background(), options)
	}, "")
}

func main() {
	log.SetFlags(log.Lshortfile)
	for _, address := range os.Args[1:] {
		log.SetPrefix(address + " ")
		client, err := api.NewClient(&api.Config{Address: address})
		if err != nil {
			log.Fatal(err)
		}
		read(client)
	}
	if failed {
		os.Exit(1)
	}
}
