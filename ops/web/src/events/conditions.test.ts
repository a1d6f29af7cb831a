import { expect, test } from 'vitest';
import { splitConditions } from './events';

test.each([
  ['total>50 cashier=7', ['total>50', 'cashier=7']],
  ['total > 50,5, cashier = Anna M', ['total > 50,5', 'cashier = Anna M']],
  [' total >= 50 and cashier != 7;', ['total >= 50', 'cashier != 7']],
  ['a=7 or a=8', ['a=7 or a=8']],
  ['state = OR total>5', ['state = OR', 'total>5']],
  ['receipt no = 4', ['receipt no = 4']],
])('conditions are told apart in `%s`', (typed, conditions) => expect(splitConditions(typed)).toEqual(conditions));
