'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// An abstract-level database backed by Firn. The native code is in binding/.

const { FirnLevel } = require('./lib/database')
const { Resources } = require('./lib/resources')
const { tupleEncoding, tupleRange } = require('./lib/tuple')

// The aliases match what users of level and classic-level import.
module.exports = { FirnLevel, ClassicLevel: FirnLevel, Level: FirnLevel, Resources, tupleEncoding, tupleRange }
