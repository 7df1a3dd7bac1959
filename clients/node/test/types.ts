// Typical typed usage of the level API. It is compiled, not run.
import { ClassicLevel, FirnLevel, Level } from '..'

export async function use (): Promise<void> {
  const db = new FirnLevel<string, { age: number }>('folder', {
    valueEncoding: 'json', compression: false, backgroundThreads: 2
  })
  await db.put('a', { age: 1 }, { sync: true })
  const value: { age: number } | undefined = await db.get('a')
  const size: number = await db.approximateSize('a', 'b')
  for await (const [key, { age }] of db.iterator({ gt: 'a', reverse: true })) {
    console.log(key.length + age + size, value)
  }
  await db.batch([{ type: 'put', key: 'b', value: { age: 2 } }, { type: 'del', key: 'a' }])
  const text: string | undefined = new ClassicLevel('other').getSync('a')
  const bytes: Buffer | undefined = await new Level<string, Buffer>('third', { valueEncoding: 'buffer' }).get('a')
  const reader = new FirnLevel('folder', { reader: true, pollInterval: 100 })
  await reader.catchUp({ timeout: 1000 })
  console.log(reader.readerStatus().lag + 1, reader.readerStatus().error?.code.length)
  const archived = new FirnLevel('folder', { archive: 's3://bucket/app', localBytesMax: 1 << 30 })
  await archived.syncArchive()
  const [{ first }] = await FirnLevel.listArchive('s3://bucket/app')
  const { time } = await FirnLevel.restoreArchive('s3://bucket/app', 'old', { time: first.time })
  console.log(time.getTime() + archived.archiveStatus().lag, new FirnLevel('scratch', { archive: 'a', at: { sequence: 1 } }))
  await FirnLevel.destroy(String(text) + String(bytes))
}
