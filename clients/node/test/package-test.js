'use strict'
// What npm packs, and the loader's messages.

const fs = require('fs')
const path = require('path')
const vm = require('vm')
const test = require('tape')
const manifest = require('../package.json')
const { newPath } = require('./helpers')

const ROOT = path.join(__dirname, '..')
const SOURCE = process.env.FIRN_SOURCE ?? path.join(__dirname, '../../..')
const { files, main, types } = manifest

test('the package has every file that it loads', async function (t) {
  const needed = new Set([require.cache[require.resolve('..')]])
  for (const { children } of needed) {
    for (const child of children) if (!path.relative(ROOT, child.filename).includes('node_modules')) needed.add(child)
  }
  const names = [path.normalize(types), ...Array.from(needed, ({ filename }) => path.relative(ROOT, filename))]
  t.ok(names.some(name => name.endsWith('firn.node')))
  t.same(names.filter(name => !files.some(entry => name === entry || name.startsWith(entry + path.sep))), [])
})

test('the package.json for git URLs describes the same package', async function (t) {
  const installed = ({ '//': comment, scripts, ...fields }) => fields
  const fromRoot = name => path.posix.join('clients/node', name)
  const headers = Object.entries(manifest.devDependencies).filter(([name]) => name.startsWith('node-'))
  t.same(installed(require(path.join(SOURCE, 'package.json'))), {
    ...installed(manifest),
    main: fromRoot(main),
    types: fromRoot(types),
    files: files.map(fromRoot),
    devDependencies: Object.fromEntries(headers)
  })
})

// Runs the loader on a pretended system, with a file that is no module or without one. Returns its error.
function loadOn (system, glibcVersionRuntime, hasFile) {
  const root = newPath()
  if (hasFile) {
    fs.mkdirSync(path.join(root, 'prebuilds', system), { recursive: true })
    fs.writeFileSync(path.join(root, 'prebuilds', system, 'firn.node'), 'x'.repeat(1000))
  }
  const [platform, arch] = system.split('-')
  const process = { platform, arch, report: { getReport: () => ({ header: { glibcVersionRuntime } }) } }
  const loader = vm.compileFunction(fs.readFileSync(path.join(ROOT, 'lib/native.js'), 'utf8'), ['require', 'process', '__dirname', 'module'])
  try {
    loader(require, process, path.join(root, 'lib'), {})
  } catch (error) {
    return error
  }
}

test('the loader says what is wrong and what to do', async function (t) {
  t.match(loadOn('darwin-arm64').message, /no native module for darwin-arm64.*only for linux-x64 and linux-arm64/s)
  t.match(loadOn('linux-arm64', '2.27', true).message, /linux-arm64.firn.node.*this system has 2.27/s)
  t.match(loadOn('linux-x64', undefined, true).message, /musl. Use an image/)
  t.match(loadOn('linux-x64', '2.9', true).message, /glibc 2.28 or later, and this system has 2.9/)
  t.match(loadOn('linux-x64', '2.28').message, /firn.node is missing\nInstall a release's package, or run npm run build/)
  const { message, cause } = loadOn('linux-x64', '2.36', true)
  t.same([cause.code, message.includes(cause.message), /cannot load/.test(message)], ['ERR_DLOPEN_FAILED', true, true])
})
