import { test } from "tap";
import { loopbackNames } from "../../../../../src/apps/replicas/driver/core/hosts-file.ts";

test("only the host's own full names count as loopback names", async (t) => {
  const text = `127.0.0.1 localhost localhost.localdomain ads.example.com
127.0.1.1\tShop.example.com shop # shop.old.example.com
# 127.0.1.1 shop.comment.example.com
10.0.0.5 shop.lan\r\n`;
  for (const name of ["shop", "shop.example.com"]) t.same(loopbackNames(text, name), ["shop.example.com"]);
  t.same(loopbackNames(text, "localhost"), []);
});
