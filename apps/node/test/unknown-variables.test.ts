import { describe, expect, it } from '@jest/globals';
import { findUnknownVariables } from '../src/settings/unknown-variables.ts';

describe('an unknown variable', () => {
  it.each([
    ['RRMQ_BACKUP', 'RRMQ_BACKUP_TO'],
    ['RRMQ_BACKUP_URL', 'RRMQ_BACKUP_TO'],
    ['RRMQ_BACKUPS_TO', 'RRMQ_BACKUP_TO'],
    ['RRMQ_BACKUP_EXPORT', 'RRMQ_BACKUP_TO'],
    ['RRMQ_BACKUP_KEEP_DAY', 'RRMQ_BACKUP_KEEP_DAYS'],
    ['RRMQ_ADMIN_TOKN', 'RRMQ_ADMIN_TOKEN'],
    ['RRMQ_RESTORE', 'RRMQ_RESTORE_FROM'],
    ['RRMQ_REQUIRE_TOKEN', 'RRMQ_REQUIRE_TOKENS'],
  ])('%s is reported with the alternative %s', (name, alternative) => {
    expect(findUnknownVariables({ [name]: 'value' })).toEqual([
      { name, alternatives: expect.arrayContaining([alternative]) },
    ]);
  });

  it.each([
    'RRMQ_BACKUP_TO',
    'RRMQ_BACKUP_KEEP_DAYS',
    'RRMQ_RESTORE_FROM',
    'RRMQ_REQUIRE_TOKENS',
    'RRMQ_URL',
    'RRMQ_RESULTS_FILE',
    'RRMQ_BACKUP_SERVICE_HOST',
    'RRMQ_BACKUP_SERVICE_PORT',
    'RRMQ_BACKUP_SERVICE_PORT_S3_API',
    'RRMQ_BACKUP_PORT',
    'RRMQ_BACKUP_PORT_9000_TCP',
    'RRMQ_BACKUP_PORT_9000_TCP_PROTO',
    'RRMQ_BACKUP_PORT_9000_UDP_PORT',
    'RRMQ_BACKUPS_MINIO_PORT_9000_TCP_ADDR',
    'RRMQ_RESTORE_SERVICE_HOST',
  ])('is not reported for %s', (name) => {
    expect(findUnknownVariables({ [name]: 'value' })).toEqual([]);
  });

  it('is not reported if it is empty, which means unset', () => {
    expect(findUnknownVariables({ RRMQ_BACKUP_URL: '' })).toEqual([]);
  });
});
