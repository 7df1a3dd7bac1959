'use strict'
// abstract-level's own suite, unchanged, on databases and on keyspaces.

const fs = require('fs')
const os = require('os')
const path = require('path')
const test = require('tape')
const suite = require('abstract-level/test')
const { FirnLevel } = require('..')
const { FirnKeyspace } = require('../lib/keyspace')

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'firn-level-'))
let count = 0

test.onFinish(() => fs.rmSync(folder, { recursive: true }))

suite({
  test,
  factory: (options) => new FirnLevel(path.join(folder, String(++count)), options)
})

const db = new FirnLevel(path.join(folder, 'keyspaces'), { durability: 'process' })

// The suite needs a synchronous factory, which db.keyspace() is not.
suite({ test, factory: (options) => new FirnKeyspace(db, String(++count), options) })
