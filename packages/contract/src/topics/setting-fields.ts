// Derives the fields of request and response schemas from the table of topic settings.
import * as z from 'zod';
import { oneOf, wholeNumber } from '../schemas/fields.ts';
import {
  type SettingPath,
  TOPIC_SETTINGS,
  type TopicSetting,
  topicSettings,
} from './topic-settings.ts';

type Table = typeof TOPIC_SETTINGS;

type SettingSchema<Setting> = Setting extends { kind: 'switch' }
  ? z.ZodExactOptional<z.ZodBoolean>
  : Setting extends { choices: infer Choices }
    ? z.ZodEnum<{ [Value in keyof Choices & string]: Value }>
    : Setting extends { default: null } | { isNullable: true }
      ? z.ZodNullable<z.ZodNumber>
      : z.ZodNumber;

type FieldName<Path> = Path extends `${string}.${infer Name}` ? Name : Path;

type SettingFields<Paths extends SettingPath> = {
  readonly [Path in Paths as FieldName<Path>]: readonly [SettingSchema<Table[Path]>, string];
};

const FRACTION = 'must be a number from 0 to 1 with at most three decimal places';

function createSchema(setting: TopicSetting): z.ZodType {
  switch (setting.kind) {
    case 'switch':
      return z.boolean('must be true or false').exactOptional();
    case 'choice':
      return oneOf(Object.keys(setting.choices) as [string, ...string[]]);
    case 'fraction': {
      const schema = z.number(FRACTION).check(
        z.gte(0, FRACTION),
        z.lte(1, FRACTION),
        z.refine((value) => Math.round(value * 1000) / 1000 === value, FRACTION),
      );
      return setting.isNullable ? schema.nullable() : schema;
    }
    case 'duration':
    case 'count':
    case 'size': {
      const schema = wholeNumber(...setting.bounds);
      return setting.default === null || setting.isNullable ? schema.nullable() : schema;
    }
    default:
      throw new TypeError(`The setting ${setting.path} needs its own schema. Use customField.`);
  }
}

/** Returns the fields for numbers, choices and switches, in the order of the table. `limits` selects all of its fields. */
export function settingFields<Name extends string>(
  ...names: readonly Name[]
): SettingFields<Extract<SettingPath, Name | `${Name}.${string}`>> {
  const fields = topicSettings
    .filter(({ path }) => names.some((name) => path === name || path.startsWith(`${name}.`)))
    .map((each) => [each.path.split('.').at(-1), [createSchema(each), each.description]]);
  return Object.fromEntries(fields) as ReturnType<typeof settingFields<Name>>;
}

/** Returns the field for a setting that has its own schema. */
export const customField = <Schema>(
  path: SettingPath,
  schema: Schema,
): readonly [Schema, string] => [schema, TOPIC_SETTINGS[path].description];
