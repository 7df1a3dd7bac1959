'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// FirnLevel: opening and closing, and the methods that concern all keyspaces.

const { mkdir, mkdtemp, rm } = require('fs/promises')
const path = require('path')
const ModuleError = require('module-error')
const { copyShallow } = require('./copies')
const {
  kAfterWrites, kDatabase, kHasMirror, kNative, kNativeDatabase, kOpen, kOptionChecker, kPackageClass, kTag, kWaiting, kWriteGate,
  checkOpen, whenOpen, invalidArgument
} = require('./internal')
const { keyspaceTag, rangeOfBounds } = require('./key-set')
const { BaseKeyspace, FirnKeyspace } = require('./keyspace')
const { copySettings } = require('./level')
const native = require('./native')
const { OptionChecker, checkStaticCall } = require('./option-checker')
const { PLACES } = require('./option-names')
const {
  checkText, checkCounts, checkArchive, toKeyspaceName, toMoment, toArchiveKey, fromClassicOptions,
  toDatabaseOptions
} = require('./option-values')
const { withoutSecrets } = require('./secrets')
const { textOrBytes } = require('./text')
const { WriteGate } = require('./write-gate')

// The milliseconds for which close() waits for reads while a cluster answers none.
const CLOSE_PATIENCE = 1000
const CLOSE_CHECKS = 10

function checkArchiveCall (archive, options) {
  checkArchive(archive)
  checkStaticCall(options, PLACES.archive)
}

// Only a failure waits for libuv's threads, to get the error that programs expect of Node.js.
async function createFolder (folder) {
  if (folder.includes('\0') || !await native.tryCreateFolder(folder)) await mkdir(folder, { recursive: true })
}

class FirnLevel extends BaseKeyspace {
  #location
  #isClusterUrl
  #scratch // The folder of a database that is open at a moment of its archive.
  #keyspaceCalls = new Map() // By name: resolves after the last keyspace() or dropKeyspace() in progress.

  constructor (location, options) {
    checkText(location, 'location')
    options = copySettings(options)
    const checker = new OptionChecker(options) // Sublevels and iterators need it before the open.
    super(options)
    this.#location = location
    this.#isClusterUrl = native.isClusterUrl(location)
    this[kNativeDatabase] = new native.Database()
    this[kWriteGate] = new WriteGate(this[kNativeDatabase])
    this[kTag] = keyspaceTag('')
    this[kOptionChecker] = checker
    checker.addLevel(this)
  }

  get [kPackageClass] () {
    return true
  }

  get [kDatabase] () {
    return this
  }

  get location () {
    return withoutSecrets(this.#location, this.#isClusterUrl)
  }

  async [kOpen] (options) {
    this[kOptionChecker].checkOpen(options)
    const nativeOptions = toDatabaseOptions(this.#isClusterUrl ? undefined : this.#location, options)
    const mayCreate = options.createIfMissing && !options.reader && !options.readOnly && !options.inMemory && !this.#isClusterUrl
    // The library judges the location and the archive before any folder is created.
    await this.#checkLocation(options, mayCreate)
    if (options.archive) nativeOptions.archive = await native.openStore(options.archive, nativeOptions)
    if (options.at || mayCreate) await createFolder(this.#location)
    if (options.at) this.#scratch = await mkdtemp(path.join(this.#location, 'scratch-'))
    try {
      this[kNative] = await this[kNativeDatabase].open(this.#scratch ?? this.#location, nativeOptions)
    } catch (error) {
      await this.#deleteScratch()
      throw error
    }
    this[kHasMirror] = this[kNativeDatabase].mirrorStatus() !== undefined
    this[kNativeDatabase].warnOfMirror()
  }

  async #checkLocation ({ at, archive, reader, inMemory }, mayCreate) {
    if (this.#isClusterUrl && archive) {
      throw new ModuleError("The option 'archive' is not supported on a cluster: set the archive on its members", { code: 'LEVEL_NOT_SUPPORTED' })
    }
    if (at) return native.checkLocalPath(this.#location)
    if (this.#isClusterUrl || inMemory || (archive && reader)) return // No directory holds the database.
    const warning = await native.checkLocation(this.#location, mayCreate)
    if (warning !== undefined) this[kOptionChecker].warnOrThrow(warning, 'FIRN_AMBIGUOUS_LOCATION')
  }

  // abstract-level waits for iterators and snapshots before it calls _close. Its own promise is
  // returned, because a later one would let a pending open() change the status first.
  close () {
    const closed = super.close()
    if (this.#isClusterUrl) {
      const watch = this.#cancelReadsAfterSilence()
      const stop = () => clearInterval(watch)
      closed.then(stop, stop)
    }
    return closed
  }

  // Writes keep their timeout, because close() promises to wait for them. So does an open that they may
  // be waiting for, unless the URL has asked it to wait for an absent server.
  // The silence is counted in checks, so that the time in which the program blocks its thread does not count.
  #cancelReadsAfterSilence () {
    const database = this[kNativeDatabase]
    let answers = database.answers()
    let silentChecks = 0
    return setInterval(() => {
      const previous = answers
      answers = database.answers()
      silentChecks = answers === previous ? silentChecks + 1 : 0
      if (silentChecks < CLOSE_CHECKS) return
      if (this.status === 'opening' && /[?&]open_timeout=/.test(this.#location)) database.cancelOpen()
      if (this.status === 'closing') database.cancelReads()
    }, CLOSE_PATIENCE / CLOSE_CHECKS).unref()
  }

  async _close () {
    await this[kWaiting]
    await Promise.all([this[kNative].close(), this[kNativeDatabase].close()])
    await this.#deleteScratch()
  }

  async #deleteScratch () {
    if (this.#scratch !== undefined) await rm(this.#scratch, { recursive: true, force: true })
    this.#scratch = undefined
  }

  // Opens and drops use different queues, so each waits for the earlier ones of its keyspace.
  #inTurn (name, work) {
    const key = keyspaceTag(name)
    const result = this.#keyspaceCalls.get(key)?.then(work) ?? work()
    const forget = () => {
      if (this.#keyspaceCalls.get(key) === settled) this.#keyspaceCalls.delete(key)
    }
    const settled = result.then(forget, forget)
    this.#keyspaceCalls.set(key, settled)
    return result
  }

  async keyspace (name, options) {
    name = toKeyspaceName(name)
    options = copyShallow(options)
    return this.#inTurn(name, async () => {
      const keyspace = new FirnKeyspace(this, name, options)
      await keyspace.open().catch((error) => { throw error.cause ?? error })
      return keyspace
    })
  }

  async keyspaces (options) {
    this[kOptionChecker].checkUnobserved(options, PLACES.keyspaces)
    await Promise.all(this.#keyspaceCalls.values())
    return (await whenOpen(this, () => this[kNativeDatabase].keyspaces())).map(textOrBytes)
  }

  async dropKeyspace (name, options) {
    name = toKeyspaceName(name)
    this[kOptionChecker].checkUnobserved(options, PLACES.dropKeyspace)
    return this.#inTurn(name, () => whenOpen(this, () => {
      this[kWriteGate].admit(() => [rangeOfBounds(keyspaceTag(name), {})])
      return this[kNativeDatabase].dropKeyspace(name)
    }))
  }

  async settle (writeId, options) {
    checkText(writeId, 'writeId')
    this[kOptionChecker].checkUnobserved(options, PLACES.settle)
    return whenOpen(this, () => this[kNativeDatabase].settle(writeId))
  }

  async checkpoint (location, options) {
    checkText(location, 'location')
    this[kOptionChecker].checkUnobserved(options, PLACES.checkpoint)
    await this.#copy(() => this[kNativeDatabase].checkpoint(location, this[kOptionChecker].isStrict))
  }

  // Resolves to the new backup's directory.
  async backup (folder, options) {
    checkText(folder, 'folder')
    this[kOptionChecker].checkUnobserved(options, PLACES.backup)
    return this.#copy(() => this[kNativeDatabase].backup(folder, this[kOptionChecker].isStrict))
  }

  async #copy (create) {
    const { directory, warning } = await this[kAfterWrites](create)
    if (warning) process.emitWarning(warning, { code: 'FIRN_PLAINTEXT_COPY' })
    return directory
  }

  // Resolves to the number of bytes read.
  async verify (options) {
    this[kOptionChecker].checkUnobserved(options, PLACES.verify)
    return this[kAfterWrites](() => this[kNativeDatabase].verify())
  }

  // Starts or changes the background search for damage. A rate of 0 stops it.
  setScrub (options) {
    this[kOptionChecker].checkUnobserved(options, PLACES.scrub)
    const { bytesPerSecond, pause } = options ?? {}
    checkCounts({ bytesPerSecond, pause })
    this.#native.setScrub(bytesPerSecond, pause)
  }

  scrubStatus () {
    return this.#native.scrubStatus()
  }

  // In a reader, resolves once reads see every write that was acknowledged before this call.
  async catchUp (options) {
    const timeout = this.#toTimeout(options, 30_000)
    return whenOpen(this, () => this[kNativeDatabase].catchUp(timeout))
  }

  readerStatus () {
    return this.#native.readerStatus()
  }

  mirrorStatus () {
    return this.#native.mirrorStatus()
  }

  // Resolves once a restore from the archive has every write that was called before it.
  async syncArchive (options) {
    const timeout = this.#toTimeout(options, 60_000)
    return this[kAfterWrites](() => this[kNativeDatabase].syncArchive(timeout))
  }

  archiveStatus () {
    return this.#native.archiveStatus()
  }

  // Returns human-readable statistics for 'leveldb.stats' or any other name.
  getProperty (property) {
    if (typeof property !== 'string') {
      throw invalidArgument("The first argument 'property' must be a string")
    }
    return this.#native.describe()
  }

  #toTimeout (options, otherwise) {
    this[kOptionChecker].checkUnobserved(options, PLACES.wait)
    const timeout = options?.timeout
    checkCounts({ timeout })
    return timeout ?? otherwise
  }

  get #native () {
    checkOpen(this)
    return this[kNativeDatabase]
  }

  static async destroy (location) {
    checkText(location, 'location')
    return native.destroy(location)
  }

  static async restore (backup, location, options) {
    checkText(backup, 'backup')
    checkText(location, 'location', 'second')
    checkStaticCall(options, PLACES.restore)
    return native.restore(backup, location)
  }

  static async listArchive (archive, options) {
    checkArchiveCall(archive, options)
    return native.listArchive(archive, { ...options })
  }

  static async verifyArchive (archive, options) {
    checkArchiveCall(archive, options)
    return native.verifyArchive(archive, { ...options })
  }

  // Always strict, because a misspelled 'keepOldKey' would revoke the key.
  static async rotateArchiveKey (archive, options) {
    checkArchive(archive)
    checkStaticCall({ ...options, strict: true }, PLACES.rotation)
    return native.rotateArchiveKey(archive, toArchiveKey(options, 'archiveKey'), toArchiveKey(options, 'newArchiveKey'), options.keepOldKey)
  }

  static async restoreArchive (archive, location, moment = {}, options) {
    checkArchiveCall(archive, options)
    checkText(location, 'location', 'second')
    return native.restoreArchive(archive, location, toMoment(moment), fromClassicOptions(options ?? {}))
  }
}

module.exports = { FirnLevel }
