import { describeStores } from '@rrmq/test-support/describe-stores';
import { defineStoreTests } from './support/store-tests.ts';

describeStores('a folder in S3', ['SeaweedFS'], defineStoreTests);
