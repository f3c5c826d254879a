// The image's health check: exit code 0 when the node at RRMQ_URL is ready. The image has no curl.
const url = new URL('/readyz', process.env['RRMQ_URL']?.split(',')[0]);
const { get } = url.protocol === 'https:' ? require('node:https') : require('node:http');

// The certificate need not name 127.0.0.1, and nothing secret is sent.
get(url, { agent: false, rejectUnauthorized: false }, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1;
  response.pipe(process.stdout);
}).on('error', (error) => {
  console.log(error.message);
  process.exitCode = 1;
});
