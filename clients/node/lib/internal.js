'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// How the package's classes reach each other's private state. A "level" is the database, a keyspace
// or a sublevel.

const ModuleError = require('module-error')

const kDatabase = Symbol('database') // The FirnLevel that an object belongs to.
const kHasMirror = Symbol('hasMirror')
const kNative = Symbol('native') // The native keyspace or snapshot.
const kNativeDatabase = Symbol('nativeDatabase')
const kOptionChecker = Symbol('optionChecker')
const kWriteGate = Symbol('writeGate')
const kTag = Symbol('tag') // Names a keyspace in a KeySet.
const kAfterWrites = Symbol('afterWrites')
const kWaiting = Symbol('waiting') // Resolves once the work of kAfterWrites has started.
const kOpen = Symbol('open')
const kPackageClass = Symbol('packageClass') // An own property of the prototypes in this package.

// The option that directs an operation to a transaction. It is no symbol, because abstract-level
// drops those from the options of iterators.
const TRANSACTION = 'firnTransaction'

// Returns the database or keyspace that holds a level's keys.
function keyspaceOf (level) {
  while (level?.parent != null) level = level.parent
  return level
}

function checkOpen (level) {
  if (level.status !== 'open') {
    throw new ModuleError('Database is not open', { code: 'LEVEL_DATABASE_NOT_OPEN' })
  }
}

// Calls `work` once the level is open, which is at once if it can.
async function whenOpen (level, work) {
  if (level.status === 'opening') return level.deferAsync(() => whenOpen(level, work))
  checkOpen(level)
  return work()
}

function invalidArgument (message) {
  return Object.assign(new TypeError(message), { code: 'FIRN_INVALID_ARGUMENT' })
}

module.exports = {
  kDatabase,
  kHasMirror,
  kNative,
  kNativeDatabase,
  kOptionChecker,
  kWriteGate,
  kTag,
  kAfterWrites,
  kWaiting,
  kOpen,
  kPackageClass,
  TRANSACTION,
  keyspaceOf,
  checkOpen,
  whenOpen,
  invalidArgument
}
