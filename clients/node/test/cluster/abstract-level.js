'use strict'
// abstract-level's own suite, unchanged, on the cluster at FIRN_URL. It needs an empty database for
// each test, so each gets a keyspace.

const test = require('tape')
const suite = require('abstract-level/test')
const { FirnLevel } = require('../..')
const { FirnKeyspace } = require('../../lib/keyspace')

const db = new FirnLevel(process.env.FIRN_URL)
let count = 0

suite({ test, factory: (options) => new FirnKeyspace(db, String(++count), options) })
