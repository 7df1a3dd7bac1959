'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Checks the values of arguments and options, and converts them for the native module.

const native = require('./native')
const { kNative, invalidArgument } = require('./internal')
const { Resources } = require('./resources')

// The engine's clock has no room for much more.
const EXPIRE_AFTER_MAX = 100 * 365.25 * 86_400_000

function checkText (value, name, position = 'first') {
  if (typeof value !== 'string' || value === '') {
    throw invalidArgument(`The ${position} argument '${name}' must be a non-empty string`)
  }
}

function checkCounts (options) {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !(Number.isSafeInteger(value) && value >= 0)) {
      throw invalidArgument(`The option '${name}' must be a non-negative integer`)
    }
  }
}

function checkArchive (archive) {
  if (typeof archive !== 'string' || archive === '') {
    throw invalidArgument('The archive must be a URL or a directory, as a non-empty string')
  }
}

// A lone surrogate would be encoded as U+FFFD, and so name another keyspace.
function toKeyspaceName (name) {
  if (name instanceof Uint8Array && name.length > 0) return Buffer.from(name)
  if (typeof name === 'string' && name !== '' && !/\p{Surrogate}/u.test(name)) return name
  throw invalidArgument("The first argument 'name' must be a non-empty string of valid Unicode, or a non-empty Buffer")
}

// Refuses 0, which means "never" in some stores and "now" in others.
function toExpireAfter (value) {
  if (value == null) return undefined
  if (typeof value !== 'number' || !(value > 0 && (value <= EXPIRE_AFTER_MAX || value === Infinity))) {
    throw invalidArgument("The option 'expireAfter' must be a positive number of milliseconds, up to 100 years, or Infinity")
  }
  return Math.ceil(value)
}

function toWait (value) {
  if (value == null) return undefined
  if (typeof value !== 'number' || !(value >= 0)) {
    throw invalidArgument("The option 'wait' must be a non-negative number of milliseconds, or Infinity")
  }
  return Math.ceil(value)
}

function toSignal (value) {
  if (value == null) return undefined
  if (typeof value.aborted !== 'boolean' || typeof value.addEventListener !== 'function') {
    throw invalidArgument("The option 'signal' must be an AbortSignal")
  }
  return value
}

// A misspelled or mistyped moment must not select the newest state.
function toMoment (moment) {
  if (Object.prototype.toString.call(moment) !== '[object Object]' ||
      Object.keys(moment).some(name => name !== 'time' && name !== 'sequence')) {
    throw invalidArgument('A moment must be { time }, { sequence }, or {} for the newest state')
  }
  const time = moment.time instanceof Date ? moment.time.getTime() : moment.time
  checkCounts({ time, sequence: moment.sequence })
  return { time, sequence: moment.sequence }
}

function toResources (resources) {
  if (resources == null || resources instanceof Resources) return resources?.[kNative]
  throw invalidArgument("The option 'resources' must be an instance of Resources")
}

// Returns the key that an option or its file names, as the native module takes it.
function toArchiveKey (options, name) {
  const [archiveKey, archiveKeyFile] = [options?.[name], options?.[`${name}File`]]
  if (archiveKey instanceof Uint8Array && archiveKeyFile == null) return { archiveKey }
  if (typeof archiveKeyFile === 'string' && archiveKey == null) return { archiveKeyFile }
  throw invalidArgument(`Pass either the option '${name}' with a Buffer of 32 bytes, or '${name}File' with a path`)
}

// As in classic-level, `compression` may be a boolean, and a size loses its fraction.
function fromClassicOptions (options) {
  const { compression, memoryBudgetBytes, memtableBytes, writeBufferSize, resources } = options
  const toSize = size => typeof size === 'number' ? Math.trunc(size) : size
  if (!['number', 'bigint'].includes(typeof (writeBufferSize ?? 0))) throw invalidArgument("The option 'writeBufferSize' must be a number")
  return {
    ...options,
    compression: typeof compression === 'boolean' ? (compression ? undefined : 'none') : compression,
    memoryBudgetBytes: toSize(memoryBudgetBytes),
    memtableBytes: memtableBytes ?? toSize(writeBufferSize),
    resources: toResources(resources)
  }
}

function toDatabaseOptions (location, given) {
  const options = fromClassicOptions(given)
  const { archive, at } = options
  for (const name of archive && options.reader ? [] : ['cacheDirectory', 'cacheBytes']) {
    if (options[name] != null) throw invalidArgument(`The option '${name}' has no effect without 'archive' and 'reader': remove it`)
    options[name] = undefined
  }
  const needsArchive = native.checkOptions(options)
  if (needsArchive || archive !== undefined || at !== undefined) checkArchive(archive)
  options.cacheDirectory ??= location
  options.cacheBytes ??= options.localBytesMax
  if (at === undefined) return options
  if (options.reader) throw invalidArgument("The options 'at' and 'reader' exclude each other")
  return { ...options, at: toMoment(at) }
}

function toKeyspaceOptions ({ createIfMissing, errorIfExists, compression, expireAfter }) {
  return {
    createIfMissing,
    errorIfExists,
    compression: typeof compression === 'boolean' ? (compression ? 'dense' : 'none') : compression ?? undefined,
    expireAfter: expireAfter === 0 || expireAfter === Infinity ? 0 : toExpireAfter(expireAfter)
  }
}

module.exports = {
  checkText,
  checkCounts,
  checkArchive,
  toKeyspaceName,
  toExpireAfter,
  toWait,
  toSignal,
  toMoment,
  toArchiveKey,
  fromClassicOptions,
  toDatabaseOptions,
  toKeyspaceOptions
}
