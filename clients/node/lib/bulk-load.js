'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Feeds a native bulk load. The next chunk is encoded while the previous one is written.

const { kDatabase, kNative, kTag, kWriteGate, checkOpen, invalidArgument } = require('./internal')
const { rangeOfBounds } = require('./key-set')
const { checkNoHooks, checkNoOverrides } = require('./overrides')

const CHUNK_BYTES = 1 << 20
const ENTRY_OVERHEAD_BYTES = 128
const EXPIRES_MAX = Date.UTC(2262, 0) // The engine's clock counts nanoseconds in 63 bits.

function toTime (expires) {
  if (expires == null) return undefined
  if (expires instanceof Date && expires >= 0 && expires < EXPIRES_MAX) return expires.getTime()
  throw invalidArgument("An entry's expiry must be a Date between 1970 and 2261")
}

async function feed (load, keyspace, entries, options) {
  const keyEncoding = keyspace.keyEncoding(options.keyEncoding)
  const valueEncoding = keyspace.valueEncoding(options.valueEncoding)
  let flushed
  let bytes = 0
  for await (const entry of entries) {
    if (!Array.isArray(entry)) throw invalidArgument('Each entry must be an array of a key and a value')
    keyspace._assertValidKey(entry[0])
    keyspace._assertValidValue(entry[1])
    const [key, value] = [keyEncoding.encode(entry[0]), valueEncoding.encode(entry[1])]
    load.put(key, value, toTime(entry[2]))
    bytes += key.length + value.length + ENTRY_OVERHEAD_BYTES
    if (bytes < CHUNK_BYTES) continue
    await flushed
    flushed = load.flush()
    flushed.catch(() => {}) // It is awaited later.
    bytes = 0
  }
  await flushed
  await load.flush()
}

async function bulkLoad (keyspace, entries, options) {
  checkNoHooks(keyspace, 'bulkLoad()')
  checkNoOverrides(keyspace, 'bulkLoad()')
  const load = keyspace[kNative].bulkLoad()
  keyspace.attachResource(load)
  try {
    await load.flush() // A refusal then consumes no entry.
    await feed(load, keyspace, entries, options)
    checkOpen(keyspace)
    keyspace[kDatabase][kWriteGate].admit(() => [rangeOfBounds(keyspace[kTag], {})])
    await load.finish()
  } finally {
    await load.close()
    keyspace.detachResource(load)
  }
}

module.exports = { bulkLoad }
