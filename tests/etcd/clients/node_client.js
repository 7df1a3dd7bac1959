// SPDX-License-Identifier: Apache-2.0
// Exercises npm's etcd3: puts, ranges, a transaction, a watch, a lease, a lock. The
// argument is the server's address.
"use strict";
const assert = require("assert");
const { Etcd3 } = require("etcd3");

async function main() {
  const client = new Etcd3({ hosts: process.argv[2] });
  await client.put("n/1").value("one");
  await client.put("n/2").value("two");
  assert.deepStrictEqual(await client.getAll().prefix("n/").strings(), { "n/1": "one", "n/2": "two" });
  const outcome = await client
    .if("n/1", "Value", "==", "one")
    .then(client.put("n/3").value("three"))
    .else(client.get("n/1"))
    .commit();
  assert(outcome.succeeded);

  const watcher = await client.watch().prefix("w/").create();
  const seen = new Promise((resolve) => watcher.on("put", (event) => resolve(event.value.toString())));
  const gone = new Promise((resolve) => watcher.on("delete", (event) => resolve(event.key.toString())));
  await client.put("w/1").value("seen");
  assert.strictEqual(await seen, "seen");
  await client.delete().key("w/1");
  assert.strictEqual(await gone, "w/1");
  await watcher.cancel();

  const lease = client.lease(60);
  await lease.put("leased").value("x");
  assert.strictEqual(await client.get("leased").string(), "x");
  await lease.revoke();
  assert.strictEqual(await client.get("leased").string(), null);

  await client.lock("door").do(async () => {
    await assert.rejects(client.lock("door").acquire());
  });
  client.close();
  console.log("done");
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
