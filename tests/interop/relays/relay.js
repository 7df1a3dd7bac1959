// SPDX-License-Identifier: Apache-2.0
// The relay for grpc-js; see ../interop_test.py.
const grpc = require('@grpc/grpc-js')
const fs = require('node:fs')
const readline = require('node:readline')

async function main (address, authority) {
  const options = {
    'grpc.default_compression_algorithm': grpc.compressionAlgorithms.gzip,
    'grpc.ssl_target_name_override': 'localhost'
  }
  const client = authority
    ? new grpc.Client(address, grpc.credentials.createSsl(fs.readFileSync(authority)), options)
    : new grpc.Client(address, grpc.credentials.createInsecure())
  for await (const line of readline.createInterface({ input: process.stdin })) {
    let [path, count, request] = line.split(' ')
    const call = client.makeServerStreamRequest(path, (hex) => Buffer.from(hex.slice(1), 'hex'),
      (bytes) => 'x' + bytes.toString('hex'), request, { deadline: Date.now() + 60000 })
    try {
      for await (const response of call) {
        console.log(response)
        if (--count === 0) break
      }
      call.on('error', () => {}).cancel()
      console.log(0)
    } catch (error) {
      console.log(error.code, ...error.metadata.get('firn-reason'))
    }
  }
  client.close()
}

main(...process.argv.slice(2))
