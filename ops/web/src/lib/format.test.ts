import { expect, test } from 'vitest';
import { splitTechnical } from './format';

test('commands and configuration files are parted from the plain words, and nothing is lost', () => {
  expect(splitTechnical('Check its cable: `holdfast camera diagnose a.b: c` says more. Then wait.')).toEqual([
    'Check its cable. Then wait.',
    '`holdfast camera diagnose a.b: c` says more.',
  ]);
  expect(splitTechnical('The site forbids it; see site.toml')).toEqual(['The site forbids it.', 'see site.toml']);
  const remedy = 'Run `holdfast encryption confirm`. If it is stolen, revoke it.';
  expect(splitTechnical(remedy)).toEqual(['', remedy]);
  const plain = 'Camera `till-1` at 10.0.0.7:554 has one ` too many. It is down.';
  expect(splitTechnical(plain)).toEqual([plain, '']);
});
