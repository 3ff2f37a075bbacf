// Tests common operations of the npm package "consul", and prints the features that were covered.
const assert = require("assert");
const { spawn } = require("child_process");
const { once } = require("events");
const Consul = require(process.argv[2]);

const options = { host: process.env.REGISTRY_HOST, port: process.env.REGISTRY_PORT, defaults: { token: process.env.CLIENT_TOKEN } };
const consul = new Consul(options);
const name = "js-" + Math.random().toString(16).slice(2, 10);

// Runs quiet-period.sh with the given arguments.
async function quietPeriod(...args) {
  const [code] = await once(spawn(process.env.QUIET_PERIOD, args, { stdio: "inherit" }), "exit");
  assert.strictEqual(code, 0, "the quiet period failed");
}

async function main() {
  assert.ok(await consul.status.leader());
  assert.strictEqual((await consul.agent.self()).Config.NodeName, "interop");

  await consul.agent.service.register({ name, id: name + "-1", port: 8080, tags: ["a"], check: { ttl: "10m" } });
  const seen = [];
  const watch = consul.watch({
    method: consul.health.service,
    options: { service: name, passing: true, wait: "2s" },
    backoffFactor: 100,
  });
  const woken = new Promise((resolve, reject) => {
    watch.on("change", (data) => {
      console.log("watch notified");
      seen.push(data);
      if (data.length === 1) resolve(data[0]);
    });
    watch.on("error", reject);
    setTimeout(() => reject(new Error("timed out waiting for the watch; received: " + JSON.stringify(seen))), 10000).unref();
  });
  await new Promise((resolve) => setTimeout(resolve, 300));
  await consul.agent.check.pass("service:" + name + "-1");
  assert.strictEqual((await woken).Service.Port, 8080);
  await quietPeriod("20", "notifications", "0", `grep -c '^watch notified' "$CLIENT_LOG"`);
  watch.end();
  assert.ok(name in (await consul.catalog.service.list()));
  assert.strictEqual((await consul.catalog.service.nodes(name))[0].ServiceID, name + "-1");

  assert.strictEqual(await consul.kv.set(name + "/k", "value"), true);
  const pair = await consul.kv.get(name + "/k");
  assert.strictEqual(pair.Value, "value");
  // When a check-and-set fails, the npm package returns undefined instead of false.
  assert.ok(!(await consul.kv.set({ key: name + "/k", value: "x", cas: "1" })));
  assert.deepStrictEqual(await consul.kv.keys(name), [name + "/k"]);

  const { ID } = await consul.session.create({ name: "js", ttl: "10s", lockdelay: "0s" });
  assert.strictEqual(await consul.kv.set({ key: name + "/k", value: "mine", acquire: ID }), true);
  assert.strictEqual((await consul.kv.get(name + "/k")).Session, ID);
  assert.strictEqual((await consul.session.renew(ID))[0].ID, ID);
  await consul.session.destroy(ID);
  assert.strictEqual((await consul.kv.get(name + "/k")).Session, undefined);
  await consul.kv.del({ key: name, recurse: true });

  await consul.event.fire(name, "body");
  assert.strictEqual((await consul.event.list(name))[0].Name, name);

  await consul.agent.service.deregister(name + "-1");
  assert.deepStrictEqual(await consul.health.service(name), []);
  console.log("services, checks, watch, kv, sessions and locks, events");
}

main().then(
  () => process.exit(0),
  (e) => {
    console.log(String(e.stack || e).replaceAll("\n", " | "));
    process.exit(1);
  },
);
