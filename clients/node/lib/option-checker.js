'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Judges the options that Firn would not read. One that Firn recognizes as a mistake fails the call, and so
// does any that could make clear() delete every key. Other names are the caller's own, and get one warning.
//
// abstract-level passes unknown ("userland") options on to hooks, listeners and subclasses. They are
// therefore accepted if the database has one of those, or declares them in userlandOptions.

const { isDeepStrictEqual } = require('util')
const { BOUNDS } = require('./copies')
const { kDatabase, kPackageClass, invalidArgument } = require('./internal')
const { PLACES, SETTINGS, isMistake, adviceOn } = require('./option-names')

// Records that are spread into a batch can have any number of names.
const NAMES_PER_PLACE_MAX = 32

// Whether code outside this package may see the options of a level.
function isObserved (level) {
  return Object.values(level.hooks).some(hook => !hook.noop) ||
    level.listenerCount('write') + level.listenerCount('clear') > 0 ||
    !Object.hasOwn(Object.getPrototypeOf(level), kPackageClass) ||
    Object.values(level).some(member => typeof member === 'function')
}

function noEffect (name, place, advice = adviceOn(name, place)) {
  return `The option '${name}' has no effect on ${place.description}: ${advice}`
}

const orDeclare = message => `${message}. If it is your own, list it in the database's 'userlandOptions'`

const wouldClearAll = message => invalidArgument(`${message}. The call would delete every key`)

// Refuses a key, a list of keys, a pattern or a level in place of the options of clear().
function checkClearArgument (argument) {
  if (argument == null || argument === '') return
  const isKeyOrList = ['number', 'bigint'].includes(typeof argument) || argument[Symbol.iterator] !== undefined
  if (isKeyOrList || argument instanceof RegExp || argument[kDatabase] !== undefined) {
    throw wouldClearAll("The argument of clear() must be an object of options: use 'gte' and 'lt', or del()")
  }
}

// abstract-level replaces any limit that is not an integer with "none".
function checkLimit (limit) {
  const meansNoLimit = limit == null || limit === false || limit === '' || limit < 0 || Number(limit) === Infinity
  if (!meansNoLimit && !Number.isInteger(limit)) throw invalidArgument("The option 'limit' must be an integer")
}

// One for each database.
class OptionChecker {
  #isStrict = false
  #levels = new Set() // The database, and its open keyspaces and sublevels.
  #declared = new Set()
  #settings // Those of the database's last open.
  #observed = new Set() // Saves searching the levels again.
  #reported = new Map() // The names for each place that have had their warning.
  #warnings

  constructor (settings, warnings = new Set()) {
    this.#warnings = warnings
    this.#settings = { ...settings }
    this.#configure(settings)
  }

  #configure (options) {
    const names = options?.userlandOptions ?? []
    if (!Array.isArray(names) || names.some(name => typeof name !== 'string')) {
      throw invalidArgument("The option 'userlandOptions' must be an array of names")
    }
    for (const name of names) this.#declared.add(name)
    this.#reported.clear()
    if (typeof (options?.strict ?? false) !== 'boolean') throw invalidArgument("The option 'strict' must be a boolean")
    this.#isStrict = options?.strict === true
  }

  // Checks the options with which the database opens.
  checkOpen (options) {
    this.#configure(options)
    this.#settings = {}
    this.check(options, PLACES.database)
    this.#settings = options
  }

  get isStrict () {
    return this.#isStrict
  }

  addLevel (level) {
    this.#levels.add(level)
  }

  deleteLevel (level) {
    this.#levels.delete(level)
  }

  // Only for a call whose result is right. The message must read well as a warning and as an error.
  warnOrThrow (message, code = 'FIRN_IGNORED_OPTION') {
    if (this.#isStrict) throw invalidArgument(message)
    if (this.#warnings.has(message)) return
    this.#warnings.add(message)
    process.emitWarning(`${message}. With 'strict: true', firn-level refuses such a call.`, { code })
  }

  // For abstract-level's methods. `level` is the receiver of the call, if that may not be open yet.
  check (options, place, level) {
    if (typeof options !== 'object') return // As in abstract-level.
    for (const name in options) {
      if (this.#accepts(name, options, place)) continue
      if (isMistake(name, options[name], place)) throw invalidArgument(orDeclare(noEffect(name, place)))
      const reported = this.#reported.get(place) ?? new Set()
      if (!reported.has(name) && reported.size < NAMES_PER_PLACE_MAX && !this.#isObserved(name, level)) {
        this.warnOrThrow(orDeclare(noEffect(name, place)))
        this.#reported.set(place, reported.add(name))
      }
    }
  }

  // Precedes check(), with the caller's own options. In a call without bounds, an option that nothing
  // reads may be what selects the keys, and a warning would come too late.
  checkClear (options) {
    checkClearArgument(options)
    if (typeof options !== 'object' || options === null) return
    checkLimit(options.limit)
    const isLimited = Number.isInteger(options.limit) && options.limit >= 0
    if (!isLimited && BOUNDS.every(name => options[name] === undefined)) this.#checkClearOfAll(options)
  }

  #checkClearOfAll (options) {
    const place = PLACES.clear
    if (options.keys?.[Symbol.iterator] !== undefined && !this.#declared.has('keys')) {
      throw wouldClearAll(orDeclare(noEffect('keys', place, 'delete them in a batch')))
    }
    for (const [name, value] of Object.entries(options)) {
      if (this.#accepts(name, options, place)) continue
      if (isMistake(name, value, place) || !this.#isObserved(name)) {
        throw wouldClearAll(orDeclare(noEffect(name, place, adviceOn(name, place, "select keys with 'gte' and 'lt'"))))
      }
    }
  }

  // For the methods that abstract-level does not have, whose options reach no hook.
  checkUnobserved (options, place) {
    if (options != null && typeof options !== 'object') throw invalidArgument(`The options of ${place.description} must be an object`)
    for (const name in options) {
      if (this.#accepts(name, options, place)) continue
      if (isMistake(name, options[name], place)) throw invalidArgument(orDeclare(noEffect(name, place)))
      this.warnOrThrow(noEffect(name, place))
    }
  }

  // Reports no unknown name, because the caller has had no chance to add hooks.
  checkNewSublevel (options) {
    const place = PLACES.sublevel
    for (const [name, value] of Object.entries(options)) {
      if (value == null || this.#declared.has(name) || this.#isInEffect(name, value)) continue
      // Programs for classic-level pass these two, which change no result.
      if (name === 'compression' || name === 'writeBufferSize') {
        this.warnOrThrow(orDeclare(noEffect(name, place, 'set it on the database')))
      } else if (!place.names.has(name) && isMistake(name, value, place)) {
        throw invalidArgument(orDeclare(noEffect(name, place)))
      }
    }
  }

  // open() does nothing if the level is already open.
  checkSettingsInEffect (given, inEffect) {
    const readOnly = Boolean(inEffect.readOnly || inEffect.reader || inEffect.at)
    for (const name of SETTINGS) {
      if (given[name] == null || isDeepStrictEqual(given[name], inEffect[name]) || this.#isInEffect(name, given[name])) continue
      if (name === 'readOnly' && given.readOnly === readOnly) continue
      throw invalidArgument(`The option '${name}' has no effect on a database that is already open: close it first`)
    }
  }

  #accepts (name, options, place) {
    return place.names.has(name) || options[name] == null || this.#declared.has(name) || this.#isInEffect(name, options[name])
  }

  // Programs share the database's options with its sublevels and calls, for which those settings hold.
  #isInEffect (name, value) {
    if (name === 'strict') return value === this.#isStrict
    return SETTINGS.includes(name) && name !== 'expireAfter' && isDeepStrictEqual(value, this.#settings[name])
  }

  #isObserved (name, level) {
    if (this.#observed.has(name)) return true
    if (![...this.#levels, ...(level ? [level] : [])].some(isObserved)) return false
    this.#observed.add(name)
    return true
  }
}

const staticWarnings = new Set()

// Checks the options of a static method, which has its own 'strict'.
function checkStaticCall (options, place) {
  const { strict, userlandOptions } = options ?? {}
  new OptionChecker({ strict, userlandOptions }, staticWarnings).checkUnobserved(options, place)
}

module.exports = { OptionChecker, checkClearArgument, checkLimit, checkStaticCall }
