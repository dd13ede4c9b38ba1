/**
 * `t.testdir` for a directory that a server writes to until a teardown stops it. tap removes the directory before it runs the teardowns,
 * unless one of them was registered first, and the removal then races with the writes.
 */
export function testDirectory(t, content = {}) {
  t.teardown(() => {});
  return t.testdir(content);
}
