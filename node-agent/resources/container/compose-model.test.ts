import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { modelOf } from './compose-model.ts';

test('the model of Compose 2 has the images, jobs, bind mounts and external objects of the project', () => {
  const model = modelOf(`name: shop
services:
  db:
    image: db:1
    restart: always
    volumes:
      - { type: bind, source: /srv/shop/db, target: /db }
      - { type: volume, source: cache, target: /cache }
  migrate: { image: app }
  seed: { image: app, restart: "no" }
  retried: { image: app, restart: "on-failure:3" }
  spare: { image: other, deploy: { replicas: 0 } }
  web:
    build: { context: /srv/shop }
    depends_on: { db: { condition: service_healthy }, migrate: { condition: service_completed_successfully } }
networks: { default: { name: shop_default }, proxy: { name: edge, external: true } }
volumes: { cache: { name: shop_cache } }
secrets: { key: { file: /srv/shop/key }, token: { environment: TOKEN } }
`);
  deepEqual(model, {
    name: 'shop',
    root: 'db',
    services: new Map([
      ['db', { images: ['db:1'], isJob: false }],
      ['migrate', { images: ['app'], isJob: true }],
      ['seed', { images: ['app'], isJob: true }],
      ['retried', { images: ['app'], isJob: false }],
      ['web', { images: ['shop-web', 'shop_web'], isJob: false }],
    ]),
    paths: ['/srv/shop/db', '/srv/shop/key'],
    externals: [{ what: 'network', name: 'edge' }],
  });
});

test('the model of Compose 1 leaves out the services of inactive profiles', () => {
  const text = `services:
  web: { build: { context: /srv/shop }, volumes: ["/srv/shop/www:/www:rw", "cache:/cache:rw", /tmp] }
  debug: { image: tools, profiles: [debug] }
  mail: { image: mail, profiles: [full] }
volumes: { cache: { external: true, name: cache } }
`;
  deepEqual(modelOf(text, { name: 'shop', profiles: ['full'] }), {
    name: 'shop',
    services: new Map([
      ['web', { images: ['shop_web'], isJob: false }],
      ['mail', { images: ['mail'], isJob: false }],
    ]),
    paths: ['/srv/shop/www'],
    externals: [{ what: 'volume', name: 'cache' }],
  });
});
