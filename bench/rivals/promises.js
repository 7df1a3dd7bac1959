'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Concurrent gets or puts through one FirnLevel, from the package that FIRN_LEVEL names. Checks
// every value. runs.py describes the arguments, input and output.

const assert = require('node:assert/strict')
const { randomBytes } = require('node:crypto')
const readline = require('node:readline')
const { FirnLevel } = require(process.env.FIRN_LEVEL)

const db = new FirnLevel(process.argv[2])
const [keys, clients] = process.argv.slice(3).map(Number)
const letters = randomBytes(1 << 20).toString('base64')

const below = (limit) => Math.floor(Math.random() * limit)

function randomValue () {
  const start = below(letters.length - 100)
  return letters.slice(start, start + 100)
}

const records = Array.from({ length: keys }, (_, i) => (
  { type: 'put', key: 'n' + String(i).padStart(15, '0'), value: randomValue() }))

// Returns the number of operations. No two clients use the same record.
async function runClient (client, writes, end) {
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
  await db.batch(records)
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [seconds, operation] = line.split(' ')
    const start = performance.now()
    const operations = await Promise.all(Array.from({ length: clients }, (_, client) =>
      runClient(client, operation === 'put', start + 1000 * seconds)))
    const attempts = operations.reduce((sum, count) => sum + count)
    console.log(JSON.stringify({ seconds: (performance.now() - start) / 1000, attempts, operations }))
  }
  assert.deepEqual(await db.getMany(records.map(({ key }) => key)), records.map(({ value }) => value))
  await db.close()
}

main()
