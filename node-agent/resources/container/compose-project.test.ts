import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { modelOf } from './compose-project.ts';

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
`);
  deepEqual(model, {
    name: 'shop',
    services: new Map([
      ['db', { image: 'db:1', isJob: false }],
      ['migrate', { image: 'app', isJob: true }],
      ['seed', { image: 'app', isJob: true }],
      ['retried', { image: 'app', isJob: true }],
      ['web', { image: 'shop-web', isJob: false }],
    ]),
    binds: ['/srv/shop/db'],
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
      ['web', { image: 'shop_web', isJob: false }],
      ['mail', { image: 'mail', isJob: false }],
    ]),
    binds: ['/srv/shop/www'],
    externals: [{ what: 'volume', name: 'cache' }],
  });
});
