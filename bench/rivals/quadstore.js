'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Runs quadstore, unchanged, on a FirnLevel from the package that FIRN_LEVEL names. Each key of the
// arguments is a person with a name and three friends. A get finds the names of one person's
// friends, with four queries in turn. A put renames a person. runs.py describes the arguments,
// input and output.

const assert = require('node:assert/strict')
const { createRequire } = require('node:module')
const readline = require('node:readline')
const { pathToFileURL } = require('node:url')

const FRIENDS = 3
const address = process.argv[2]
const people = Number(process.argv[3])

// Only install.sh provides these packages, and `import` ignores NODE_PATH.
const load = (name) => import(pathToFileURL(createRequire(__filename).resolve(name)).href)

async function main () {
  const { FirnLevel } = require(process.env.FIRN_LEVEL)
  const { Quadstore } = await load('quadstore')
  const terms = new (await load('rdf-data-factory')).DataFactory()
  const store = new Quadstore({ backend: new FirnLevel(address), dataFactory: terms })
  await store.open()

  const person = (number) => terms.namedNode(`urn:person:${number % people}`)
  const [name, knows] = ['urn:name', 'urn:knows'].map((each) => terms.namedNode(each))
  const names = new Map(Array.from({ length: people }, (_, i) => [person(i).value, `Person ${i}`]))
  const nameOf = (subject) => terms.quad(subject, name, terms.literal(names.get(subject.value)))
  await store.multiPut(Array.from({ length: people }, (_, i) => [
    nameOf(person(i)),
    ...Array.from({ length: FRIENDS }, (_, j) => terms.quad(person(i), knows, person(i + j + 1)))
  ]).flat())

  async function findFriends (subject) {
    const { items } = await store.get({ subject, predicate: knows })
    assert.equal(items.length, FRIENDS)
    for (const { object } of items) {
      const found = await store.get({ subject: object, predicate: name })
      assert.deepEqual(found.items.map((quad) => quad.object.value), [names.get(object.value)])
    }
  }

  async function rename (subject) {
    const old = nameOf(subject)
    names.set(subject.value, `Person ${Math.random()}`)
    await store.patch(old, nameOf(subject))
  }

  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [seconds, operation] = line.split(' ')
    const start = performance.now()
    let count = 0
    do {
      await (operation === 'put' ? rename : findFriends)(person(Math.floor(Math.random() * people)))
      count++
    } while (performance.now() < start + 1000 * seconds)
    console.log(JSON.stringify({ seconds: (performance.now() - start) / 1000, attempts: count, operations: [count] }))
  }
  const { items } = await store.get({ predicate: name })
  assert.deepEqual(new Map(items.map((quad) => [quad.subject.value, quad.object.value])), names)
  await store.close()
}

main()
