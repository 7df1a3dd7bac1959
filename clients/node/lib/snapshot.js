'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Explicit snapshots. One covers all keyspaces of its database.

const { AbstractSnapshot } = require('abstract-level')
const { kDatabase, kNative, invalidArgument } = require('./internal')

class FirnSnapshot extends AbstractSnapshot {
  constructor (options, database, snapshot) {
    super(options)
    this[kDatabase] = database
    this[kNative] = snapshot
  }

  async sequence () {
    this.ref()
    return this[kNative].sequence().finally(() => this.unref())
  }

  async _close () {
    this[kNative].close()
  }
}

// Returns the native snapshot that the options name, or undefined.
function snapshotOf (options, database) {
  const snapshot = options?.snapshot
  if (snapshot == null) return undefined
  if (!(snapshot instanceof FirnSnapshot) || snapshot[kDatabase] !== database) {
    throw invalidArgument("The option 'snapshot' must be a snapshot of this database")
  }
  return snapshot[kNative]
}

module.exports = { FirnSnapshot, snapshotOf }
