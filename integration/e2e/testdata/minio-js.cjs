// Calls every method of minio-js at SERVER, and prints the results for TestMinIOLibraries.
const Minio = require('minio')
const { Readable } = require('stream')

const server = new URL(process.env.SERVER)
const client = new Minio.Client({ endPoint: server.hostname, port: +server.port, useSSL: false,
  accessKey: server.username, secretKey: server.password, partSize: 5 << 20, retryOptions: { disableRetry: true } })
const results = []
const called = new Set()

// note keeps the result of some work, whose label begins with the name of a method.
async function note(label, work) {
  called.add(label.split(' ')[0])
  let result
  try {
    result = await work()
    if (result instanceof Readable) {
      const objects = result.readableObjectMode, items = await result.toArray()
      result = objects ? items : Buffer.concat(items).toString().slice(0, 100)
    }
  } catch (e) {
    result = { error: e.code || 'failure' }
  }
  results.push({ Call: 'minio-js ' + label, Result: result })
  return result
}
const call = (label, ...args) => note(label, () => client[label.split(' ')[0]](...args))
const send = (label, link, options) => note(label, async () => {
  const reply = await fetch(await link, options)
  return [reply.status, await reply.text()]
})

async function buckets() {
  await call('makeBucket', 'jsbox')
  await call('makeBucket again', 'jsbox')
  await call('makeBucket locked', 'jslock', 'us-east-1', { ObjectLocking: true })
  await call('bucketExists', 'jsbox')
  await call('bucketExists missing', 'missing')
  await note('listBuckets', async () => (await client.listBuckets()).filter(b => b.name.startsWith('js')))
  await call('getBucketRegionAsync', 'jsbox')
  for (const what of ['Policy', 'Tagging', 'Versioning', 'Lifecycle', 'Encryption', 'Notification', 'Replication']) {
    await call(`getBucket${what} unset`, 'jsbox')
  }
  await call('setBucketPolicy', 'jsbox', JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow',
    Principal: { AWS: ['*'] }, Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::jsbox/*'] }] }))
  await call('getBucketPolicy', 'jsbox')
  await call('setBucketPolicy none', 'jsbox', '')
  await call('setBucketTagging', 'jsbox', { a: 'b' })
  await call('getBucketTagging', 'jsbox')
  await call('removeBucketTagging', 'jsbox')
  await call('setBucketLifecycle', 'jsbox', { Rule: [{ ID: 'week', Status: 'Enabled', Expiration: { Days: 7 } }] })
  await call('getBucketLifecycle', 'jsbox')
  await call('removeBucketLifecycle', 'jsbox')
  await call('setBucketEncryption', 'jsbox')
  await call('getBucketEncryption', 'jsbox')
  await call('removeBucketEncryption', 'jsbox')
  const events = new Minio.NotificationConfig()
  const queue = new Minio.QueueConfig(Minio.buildARN('minio', 'sqs', '', 'none', 'webhook'))
  queue.addEvent(Minio.ObjectCreatedAll)
  events.add(queue)
  await call('setBucketNotification unknown target', 'jsbox', events)
  await call('removeAllBucketNotification', 'jsbox')
  await call('setBucketReplication', 'jslock', { role: 'arn:minio:replication::id:other', rules: [{ ID: 'a',
    Status: 'Enabled', Priority: 1, Filter: { Prefix: '' }, DeleteMarkerReplication: { Status: 'Disabled' },
    DeleteReplication: { Status: 'Disabled' }, Destination: { Bucket: 'arn:aws:s3:::other' } }] })
  await call('removeBucketReplication', 'jslock')
}

async function objects() {
  await call('putObject', 'jsbox', 'dir/a.csv', 'a,b\n1,2\n', 8, { 'Content-Type': 'text/csv', Color: 'red' })
  await call('putObject parts', 'jsbox', 'large', Readable.from([Buffer.alloc(11 << 20)], { objectMode: false }))
  await call('putObject empty', 'jsbox', 'folder/', '')
  await call('fPutObject', 'jsbox', 'file', 'src/a.txt')
  await call('fGetObject', 'jsbox', 'file', 'got-js')
  await call('getObject', 'jsbox', 'file')
  await call('getObject missing', 'jsbox', 'missing')
  await call('getPartialObject', 'jsbox', 'file', 1, 2)
  await call('statObject', 'jsbox', 'dir/a.csv')
  await call('statObject missing', 'jsbox', 'missing')
  await call('setObjectTagging', 'jsbox', 'file', { a: 'b' })
  await call('getObjectTagging', 'jsbox', 'file')
  await call('removeObjectTagging', 'jsbox', 'file')
  await call('getObjectTagging none', 'jsbox', 'file')
  const from = key => new Minio.CopySourceOptions({ Bucket: 'jsbox', Object: key })
  const to = key => new Minio.CopyDestinationOptions({ Bucket: 'jsbox', Object: key })
  await call('copyObject by name', 'jsbox', 'copy', '/jsbox/file', new Minio.CopyConditions())
  await call('copyObject', from('file'), to('copy'))
  await call('composeObject', to('both'), [from('large'), from('file')])
  await call('listObjects', 'jsbox')
  await call('listObjects versions', 'jsbox', 'dir/', true, { IncludeVersion: true })
  await call('listObjectsV2', 'jsbox', '', true, 'dir/')
  await note('extensions', () => client.extensions.listObjectsV2WithMetadata('jsbox', 'dir/', true))
  await note('selectObjectContent', async () => String((await client.selectObjectContent('jsbox', 'dir/a.csv', {
    expression: 'select * from s3object', expressionType: 'SQL', inputSerialization: { CSV: {} },
    outputSerialization: { CSV: {} } })).getRecords()))
  await note('listenBucketNotification', async () => {
    const poller = client.listenBucketNotification('jsbox', 'heard', '', [Minio.ObjectCreatedAll])
    const events = {}, pause = () => new Promise(done => setTimeout(done, 100))
    poller.on('notification', e => { events[e.s3.object.key] = e }).on('error', () => {})
    while (!events['heard-probe']) { // until the poller is connected
      await client.putObject('jsbox', 'heard-probe', 'text')
      await pause()
    }
    await client.putObject('jsbox', 'heard', 'text') // only once: a replaced object has no metadata to show
    while (!events.heard) await pause()
    poller.stop()
    return events.heard
  })

  await send('presignedPutObject', client.presignedPutObject('jsbox', 'linked'), { method: 'PUT', body: 'text' })
  await send('presignedGetObject', client.presignedGetObject('jsbox', 'linked'))
  await send('presignedUrl', client.presignedUrl('DELETE', 'jsbox', 'linked'), { method: 'DELETE' })
  const policy = client.newPostPolicy()
  policy.setBucket('jsbox')
  policy.setKey('form')
  const { postURL, formData } = await client.presignedPostPolicy(policy)
  const body = new FormData()
  Object.entries(formData).forEach(([name, value]) => body.append(name, value))
  body.append('file', new Blob(['text']))
  await send('presignedPostPolicy', postURL, { method: 'POST', body })

  const begin = async () => (await note('initiateNewMultipartUpload',
    async () => ({ uploadId: await client.initiateNewMultipartUpload('jsbox', 'up', {}) }))).uploadId
  const id = await begin()
  await call('listParts', 'jsbox', 'up', id)
  await call('listIncompleteUploads', 'jsbox', 'up', true)
  await call('abortMultipartUpload', 'jsbox', 'up', id)
  await begin()
  await call('removeIncompleteUpload', 'jsbox', 'up')
}

async function versions() {
  const { versionId } = await call('putObject version', 'jslock', 'key', 'text')
  await call('putObjectRetention', 'jslock', 'key',
    { mode: 'GOVERNANCE', retainUntilDate: '2099-01-01T00:00:00.000Z', versionId })
  await call('getObjectRetention', 'jslock', 'key', { versionId })
  await call('removeObject locked', 'jslock', 'key', { versionId })
  await call('removeObject bypass', 'jslock', 'key', { versionId, governanceBypass: true })
  await call('putObject held', 'jslock', 'key', 'text')
  await call('setObjectLegalHold', 'jslock', 'key', { status: 'ON' })
  await call('getObjectLegalHold', 'jslock', 'key')
  await call('setObjectLockConfig', 'jslock', { mode: 'GOVERNANCE', unit: 'Days', validity: 1 })
  await call('getObjectLockConfig', 'jslock')
  await call('setObjectLockConfig none', 'jslock', {})
  await call('removeObjects', 'jsbox', ['file', 'missing'])
  await call('setBucketVersioning', 'jsbox', { Status: 'Enabled' })
  await call('getBucketVersioning', 'jsbox')
  await call('removeBucket full', 'jsbox')
  await call('makeBucket empty', 'jsempty')
  await call('removeBucket', 'jsempty')
}

// These send nothing, or are steps of the methods above.
const others = new RegExp('^(constructor|set(S3|Request|App|Cred).*|getRequestOptions|getAcc.*|check.*|log.*|trace.*|' +
  'makeRequest.*|getBucketRegion|.*Query|findUploadId|completeMultipartUpload|calculatePartSize|upload.*|' +
  '(set|remove)Tagging|applyBucketLifecycle|copyObjectV.|newPostPolicy)$')

buckets().then(objects).then(versions).then(() => {
  for (let p = Minio.Client.prototype; p !== Object.prototype; p = Object.getPrototypeOf(p)) {
    const left = Object.getOwnPropertyNames(p).filter(name => !called.has(name) && !others.test(name))
    if (left.length > 0) throw new Error('nothing calls ' + left)
  }
  process.stdout.write(JSON.stringify(results), () => process.exit())
})
