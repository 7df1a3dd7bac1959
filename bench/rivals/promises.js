'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Concurrent gets or puts through one FirnLevel, from the package that FIRN_LEVEL names, or through
// one ioredis client with auto-pipelining, depending on the address. Checks every value. runs.py
// describes the arguments, input and output.

const assert = require('node:assert/strict')
const { randomBytes } = require('node:crypto')
const readline = require('node:readline')

const address = process.argv[2]
const [keys, clients] = process.argv.slice(3).map(Number)
const letters = randomBytes(1 << 20).toString('base64')

const below = (limit) => Math.floor(Math.random() * limit)

function randomValue () {
  const start = below(letters.length - 100)
  return letters.slice(start, start + 100)
}

const records = Array.from({ length: keys }, (_, i) => (
  { type: 'put', key: 'n' + String(i).padStart(15, '0'), value: randomValue() }))

async function fillFirn () {
  const { FirnLevel } = require(process.env.FIRN_LEVEL)
  const db = new FirnLevel(address)
  await db.batch(records)
  return db
}

async function fillValkey () {
  const Redis = require('ioredis') // Only install.sh provides it.
  const redis = new Redis(address, { enableAutoPipelining: true })
  await redis.mset(records.flatMap(({ key, value }) => [key, value]))
  const replicas = Math.ceil(/connected_slaves:(\d+)/.exec(await redis.info('replication'))[1] / 2)
  // The puts of one tick share a WAIT, which follows them in their pipeline. A WAIT after each put
  // would make Valkey replicate them one at a time.
  let replicated = null
  async function awaitReplicas () {
    await new Promise((resolve) => process.nextTick(resolve))
    replicated = null
    assert.ok(await redis.wait(replicas, 0) >= replicas)
  }
  return {
    get: (key) => redis.get(key),
    put (key, value) {
      replicated ??= awaitReplicas()
      return Promise.all([redis.set(key, value), replicated])
    },
    getMany: (keys) => redis.mget(keys),
    close: () => redis.quit()
  }
}

// Returns the number of operations. No two clients use the same record.
async function runClient (db, client, writes, end) {
  let count = 0
  do {
    const record = records[below(Math.floor(keys / clients)) * clients + client]
    if (writes) {
      record.value = randomValue()
      await db.put(record.key, record.value)
    } else {
      assert.equal(await db.get(record.key), record.value)
    }
    count++
  } while (performance.now() < end)
  return count
}

async function main () {
  const db = await (address.startsWith('redis') ? fillValkey() : fillFirn())
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [seconds, operation] = line.split(' ')
    const start = performance.now()
    const operations = await Promise.all(Array.from({ length: clients }, (_, client) =>
      runClient(db, client, operation === 'put', start + 1000 * seconds)))
    const attempts = operations.reduce((sum, count) => sum + count)
    console.log(JSON.stringify({ seconds: (performance.now() - start) / 1000, attempts, operations }))
  }
  assert.deepEqual(await db.getMany(records.map(({ key }) => key)), records.map(({ value }) => value))
  await db.close()
}

main()
