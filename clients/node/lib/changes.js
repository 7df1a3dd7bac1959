'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Streams and decodes a database's changes.

const ModuleError = require('module-error')
const { kNativeDatabase, whenOpen } = require('./internal')
const { fromKeyspaceName } = require('./option-values')

const decoderOf = encoding => (bytes) => {
  try {
    return encoding.decode(encoding.format === 'utf8' ? bytes.toString() : bytes)
  } catch (cause) {
    throw new ModuleError("Could not decode a change: if keyspaces differ in their encodings, use 'buffer'", { code: 'LEVEL_DECODE_ERROR', cause })
  }
}

function decodeChange ({ sequence, endsBatch, type, keyspace, key, value, upper, expires, writeTime }, decodeKey, decodeValue) {
  const change = { sequence, endsBatch, type, keyspace: keyspace.length > 0 ? fromKeyspaceName(keyspace) : undefined }
  if (type === 'clear') return { ...change, gte: key, lt: upper }
  change.key = decodeKey(key)
  if (type === 'put') return { ...change, value: decodeValue(value), expires }
  if (type === 'del') return change
  change.value = type === 'add' ? BigInt(value.toString()) : value
  if (expires !== undefined) change.expires = expires
  // Not enumerable, because programs compare whole changes with the objects that they expect.
  return Object.defineProperty(change, 'writeTime', { value: writeTime })
}

async function * readChanges (database, sequence, { keyEncoding, valueEncoding }) {
  const decodeKey = decoderOf(database.keyEncoding(keyEncoding ?? 'buffer'))
  const decodeValue = decoderOf(database.valueEncoding(valueEncoding ?? 'buffer'))
  const stream = await whenOpen(database, () => {
    const opened = database[kNativeDatabase].changes(sequence)
    database.attachResource(opened)
    return opened
  })
  try {
    for (let page; !page?.isLast;) {
      page = await stream.next()
      for (const change of page.changes) yield decodeChange(change, decodeKey, decodeValue)
    }
  } finally {
    stream.close()
    database.detachResource(stream)
  }
}

module.exports = { readChanges }
