'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Refuses the options that nothing would read.
//
// abstract-level passes unknown ("userland") options on to hooks, listeners and subclasses. They are
// therefore accepted if the database has one of those, or declares them in userlandOptions.

const { isDeepStrictEqual } = require('util')
const native = require('./native')
const { kDatabase, kPackageClass, TRANSACTION, invalidArgument, warnIgnored } = require('./internal')

const ENCODINGS = ['keyEncoding', 'valueEncoding']
const ABSTRACT_OPEN = [...ENCODINGS, 'createIfMissing', 'errorIfExists', 'passive']
// Those of classic-level and level. Only the first two have an effect.
const CLASSIC_OPEN = ['compression', 'writeBufferSize', 'cacheSize', 'blockSize', 'maxOpenFiles',
  'blockRestartInterval', 'maxFileSize', 'multithreading', 'prefix', 'version']
const FIRN_OPEN = [...native.optionNames, 'reader', 'archive', 'archiveKey', 'archiveKeyFile', 'userlandOptions']
const FIRN_NAMES = new Set([...FIRN_OPEN, 'expireAfter'].filter(name => !ABSTRACT_OPEN.includes(name)))
// They take effect only when a level opens.
const SETTINGS = [...FIRN_NAMES, 'at', 'writeBufferSize']
// Programs share one object among reads and writes, so all of them accept these.
const OPERATION = [...ENCODINGS, 'snapshot', 'signal', 'sync', 'fillCache', TRANSACTION]
const RANGE = [...OPERATION, 'gt', 'gte', 'lt', 'lte', 'reverse', 'limit', 'keys', 'values', 'highWaterMarkBytes', 'highWaterMark']
// The operations of a write event may be written again.
const BATCH = [...OPERATION, 'type', 'key', 'value', 'sublevel', 'expireAfter', 'encodedKey', 'encodedValue']

const place = (description, names) => ({ description, names: new Set(names) })
const PLACES = {
  database: place('a database', [...ABSTRACT_OPEN, ...CLASSIC_OPEN, ...FIRN_OPEN, 'at']),
  archive: place('a function of the archive', [...ABSTRACT_OPEN, ...CLASSIC_OPEN, ...FIRN_OPEN]),
  keyspace: place('a keyspace', [...ABSTRACT_OPEN, 'compression', 'expireAfter']),
  sublevel: place('a sublevel', [...ABSTRACT_OPEN, ...CLASSIC_OPEN, 'separator', 'manifest']),
  read: place('a read', OPERATION),
  put: place('put()', [...OPERATION, 'expireAfter']),
  del: place('del()', OPERATION),
  batch: place('a batch', BATCH),
  chainedWrite: place("a chained batch's write()", OPERATION),
  iterator: place('an iterator', RANGE),
  clear: place('clear()', RANGE),
  range: place('approximateSize() or compactRange()', OPERATION),
  transaction: place('transaction()', []),
  transact: place('transact()', ['sync', 'attempts']),
  commit: place('commit()', ['sync']),
  view: place("a transaction's keyspace()", []),
  keyspaces: place('keyspaces()', []),
  dropKeyspace: place('dropKeyspace()', []),
  checkpoint: place('checkpoint()', []),
  backup: place('backup()', []),
  restore: place('restore()', []),
  verify: place('verify()', []),
  scrub: place('setScrub()', ['bytesPerSecond', 'pause']),
  wait: place('catchUp() or syncArchive()', ['timeout'])
}

const ADVICE = new Map(Object.entries({
  ttl: "use 'expireAfter'",
  expireAfter: 'set it on a put or on a keyspace',
  durability: "use 'sync'",
  readOnly: 'set it on the database',
  prefix: "use 'gte' and 'lt', or a sublevel",
  sublevel: 'use it in a batch, or call the sublevel',
  keyspace: "in a batch, pass the keyspace as 'sublevel'",
  transaction: 'call the transaction, or its keyspace()'
}))

const normalize = name => name.replaceAll('_', '').toLowerCase()
const spellingOf = (name, { names }) => [...names].find(known => normalize(known) === normalize(name))
// Other spellings of short names, such as 'Type', are more likely the caller's own.
const FIRN_SPELLINGS = new Set([...FIRN_NAMES].filter(name => /[A-Z]/.test(name)).map(normalize))

// Whether the option is meant for Firn, so that no hook or plugin explains it.
function isMistake (name, value, place) {
  if (['sublevel', 'keyspace', 'transaction'].includes(name)) return value[kDatabase] !== undefined
  if (name === 'at') return value.time !== undefined || value.sequence !== undefined
  return FIRN_NAMES.has(name) || FIRN_SPELLINGS.has(normalize(name)) || /[A-Z]/.test(spellingOf(name, place) ?? '')
}

// Whether code outside this package may see the options of a level.
function isObserved (level) {
  return Object.values(level.hooks).some(hook => !hook.noop) ||
    level.listenerCount('write') + level.listenerCount('clear') > 0 ||
    !Object.hasOwn(Object.getPrototypeOf(level), kPackageClass) ||
    Object.values(level).some(member => typeof member === 'function')
}

function refusal (name, place, otherwise = "remove it, or list it in the database's 'userlandOptions'") {
  const spelling = spellingOf(name, place)
  const advice = spelling === undefined ? ADVICE.get(name) ?? otherwise : `use '${spelling}'`
  return invalidArgument(`The option '${name}' has no effect on ${place.description}: ${advice}`)
}

// One for each database.
class OptionChecker {
  #levels = new Set() // The database, and its open keyspaces and sublevels.
  #declared = new Set()
  #warned = new Set()
  #observed = new Set() // Saves searching the levels again.

  addLevel (level) {
    this.#levels.add(level)
  }

  deleteLevel (level) {
    this.#levels.delete(level)
  }

  declare (names) {
    if (names == null) return
    if (!Array.isArray(names) || names.some(name => typeof name !== 'string')) {
      throw invalidArgument("The option 'userlandOptions' must be an array of names")
    }
    for (const name of names) this.#declared.add(name)
  }

  // `level` is the receiver of the call, if that may not be open yet.
  check (options, place, level) {
    if (typeof options !== 'object') return // As in abstract-level.
    for (const name in options) {
      if (place.names.has(name) || options[name] == null || this.#declared.has(name)) continue
      if (isMistake(name, options[name], place) || !this.#isObserved(name, level)) throw refusal(name, place)
      if (ADVICE.has(name)) this.#warn(name, place, ADVICE.get(name))
    }
  }

  // Refuses only mistakes, because the caller has had no chance to add hooks.
  checkNewSublevel (options) {
    const place = PLACES.sublevel
    for (const [name, value] of Object.entries(options)) {
      if (value == null || this.#declared.has(name)) continue
      // 0.3.0 and classic-level accept the database's options here.
      if (name === 'compression') this.#warn(name, place, 'set it on the database or on a keyspace')
      if (name === 'writeBufferSize') this.#warn(name, place, 'set it on the database')
      if (!place.names.has(name) && isMistake(name, value, place)) throw refusal(name, place)
    }
  }

  #warn (name, { description }, advice) {
    if (this.#warned.has(name)) return
    this.#warned.add(name)
    warnIgnored(`firn-level ignores the option '${name}' on ${description}: ${advice}. ` +
      "If your own code reads it, list it in the database's 'userlandOptions'")
  }

  #isObserved (name, level) {
    if (this.#observed.has(name)) return true
    if (![...this.#levels, ...(level ? [level] : [])].some(isObserved)) return false
    this.#observed.add(name)
    return true
  }
}

// For the methods that abstract-level does not have, whose options reach no hook.
function checkNames (options, place) {
  if (options != null && typeof options !== 'object') {
    throw invalidArgument(`The options of ${place.description} must be an object`)
  }
  for (const name in options) {
    if (!place.names.has(name) && options[name] != null) throw refusal(name, place, 'remove it')
  }
}

const hasSettings = options => SETTINGS.some(name => options?.[name] != null)

// open() does nothing if the level is already open. Only readOnly is refused then: 0.3.0 accepts
// the other options, but ignoring this one would allow writes.
function checkSettingsInEffect (given, inEffect) {
  const advice = 'close it first'
  if (given.readOnly && !(inEffect.readOnly || inEffect.reader || inEffect.at)) {
    throw invalidArgument(`The option 'readOnly' has no effect on a database that is already open: ${advice}`)
  }
  for (const name of SETTINGS) {
    if (given[name] == null || isDeepStrictEqual(given[name], inEffect[name])) continue
    warnIgnored(`firn-level ignores the option '${name}' on a database that is already open: ${advice}`)
  }
}

module.exports = { PLACES, OptionChecker, checkNames, hasSettings, checkSettingsInEffect }
