'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// changesSince(): selects and decodes the changes of a level.

const ModuleError = require('module-error')
const { ChangeReader } = require('./change-reader')
const { kDatabase, invalidArgument } = require('./internal')
const { toSignal, toWait } = require('./option-values')
const { textOrBytes, withKey } = require('./text')

// A generator that is dropped before its end never runs its `finally`.
const droppedStreams = new FinalizationRegistry(reader => reader.stop())

const decoderOf = encoding => (bytes, key) => {
  try {
    return encoding.decode(encoding.format === 'utf8' ? withKey(textOrBytes(bytes), key) : bytes)
  } catch (cause) {
    throw new ModuleError("Could not decode a change: if keyspaces differ in their encodings, use 'buffer'", { code: 'LEVEL_DECODE_ERROR', cause })
  }
}

// Returns the bytes that all selected keys begin with, or undefined to select every key.
function encodePrefix (level, { prefix, keyEncoding }) {
  if (prefix == null) return level.parent == null ? undefined : Buffer.from(level.prefix)
  const encoding = level.keyEncoding(keyEncoding)
  if (encoding.commonName === 'json') {
    throw invalidArgument("The option 'prefix' cannot select JSON keys, which end with a quote or a bracket: pass the start of their text, with keyEncoding 'utf8'")
  }
  return Buffer.from(level.prefixKey(encoding.encode(prefix), encoding.format, false))
}

// Removes a sublevel's prefix. A bound without that prefix is the end of the sublevel.
function localKeyOf (level) {
  if (level.parent == null) return key => key
  const prefix = Buffer.from(level.prefix)
  return key => key?.subarray(0, prefix.length).equals(prefix) ? key.subarray(prefix.length) : undefined
}

function decodeChange ({ sequence, endsBatch, type, keyspace, key, value, upper, expires, writeTime }, { localKey, decodeKey, decodeValue }) {
  const change = { sequence, endsBatch, type, keyspace: keyspace.length > 0 ? textOrBytes(keyspace) : undefined }
  if (type === 'clear') return { ...change, gte: localKey(key), lt: localKey(upper) }
  change.key = decodeKey(localKey(key))
  if (type === 'put') return { ...change, value: decodeValue(value, change.key), expires }
  if (type === 'del') return change
  change.value = type === 'add' ? BigInt(value.toString()) : value
  if (expires !== undefined) change.expires = expires
  // Not enumerable, because programs compare whole changes with the objects that they expect.
  return Object.defineProperty(change, 'writeTime', { value: writeTime })
}

async function * readChanges (level, reader, { keyEncoding, valueEncoding }) {
  const decoders = {
    localKey: localKeyOf(level),
    decodeKey: decoderOf(level.keyEncoding(keyEncoding)),
    decodeValue: decoderOf(level.valueEncoding(valueEncoding))
  }
  try {
    await reader.open()
    while (reader.hasChange() || await reader.fetch()) {
      if (reader.hasChange()) yield reader.take(change => decodeChange(change, decoders))
    }
  } finally {
    reader.stop()
  }
}

// A generator queues return() and throw() behind a pending next(), which may wait for ever.
function addStreamMethods (generator, reader) {
  const method = value => ({ value, writable: true, configurable: true })
  const endingWait = end => method((argument) => {
    if (reader.waits) reader.stop()
    return end.call(generator, argument)
  })
  return Object.defineProperties(generator, {
    sequence: { get: () => reader.sequence, configurable: true },
    return: endingWait(generator.return),
    throw: endingWait(generator.throw),
    close: method(async () => {
      reader.stop()
      await generator.return()
    })
  })
}

function changesSince (level, sequence, options) {
  if (!Number.isSafeInteger(sequence) || sequence < 0) {
    throw invalidArgument("The first argument 'sequence' must be a non-negative integer, such as await snapshot.sequence()")
  }
  const prefix = encodePrefix(level, options)
  const hasAllKeyspaces = level === level[kDatabase] && prefix === undefined
  const reader = new ChangeReader(level, sequence, { prefix, wait: toWait(options.wait), signal: toSignal(options.signal) })
  const encodings = hasAllKeyspaces
    ? { keyEncoding: options.keyEncoding ?? 'buffer', valueEncoding: options.valueEncoding ?? 'buffer' }
    : options
  const generator = readChanges(level, reader, encodings)
  droppedStreams.register(generator, reader)
  return addStreamMethods(generator, reader)
}

module.exports = { changesSince }
