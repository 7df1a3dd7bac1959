'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Refuses the options that nothing would read.
//
// abstract-level passes unknown ("userland") options on to hooks, listeners and subclasses. They are
// therefore accepted if the database has one of those, or declares them in userlandOptions.

const native = require('./native')
const { kDatabase, kPackageClass, TRANSACTION, invalidArgument } = require('./internal')

const ENCODINGS = ['keyEncoding', 'valueEncoding']
const ABSTRACT_OPEN = [...ENCODINGS, 'createIfMissing', 'errorIfExists', 'passive']
// Those of classic-level and level. Only the first two have an effect.
const CLASSIC_OPEN = ['compression', 'writeBufferSize', 'cacheSize', 'blockSize', 'maxOpenFiles',
  'blockRestartInterval', 'maxFileSize', 'multithreading', 'prefix', 'version']
const FIRN_OPEN = [...native.optionNames, 'reader', 'archive', 'archiveKey', 'archiveKeyFile', 'userlandOptions']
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

// Whether the option is meant for Firn, so that no hook or plugin explains it.
function isMistake (name, value, place) {
  if (['sublevel', 'keyspace', 'transaction'].includes(name)) return value[kDatabase] !== undefined
  // Other spellings of short names, such as 'Type', are more likely the caller's own.
  return name === 'expireAfter' || name === 'readOnly' || /[A-Z]/.test(spellingOf(name, place) ?? '')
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
    }
  }

  // For a level whose hooks the caller has had no chance to add.
  checkMistakes (options, place) {
    for (const [name, value] of Object.entries(options)) {
      if (place.names.has(name) || value == null || this.#declared.has(name)) continue
      if (isMistake(name, value, place)) throw refusal(name, place)
    }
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

module.exports = { PLACES, OptionChecker, checkNames }
