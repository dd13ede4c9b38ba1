import { Script } from "node:vm";
import { test } from "tap";
import { chunkFunction } from "../../build/chunks.ts";
import { runProgram } from "../../build/runtime/chunk-loader.ts";

test("chunks import each other, and each runs once, when it is needed", async (t) => {
  const chunks = {
    "./main.js": `import{n as first}from"./a.js";import path,{sep}from"node:path";
      globalThis.result=import("./b.js").then(({second})=>[first,second,path.sep,sep])`,
    "./a.js": `var __commonJS=(module)=>Object.values(module)[0],f=__commonJS({"x/a.js"(x){return"}})"+x}}),m=f(1);export{m as n}`,
    "./b.js": 'import{n}from"./a.js";var second=n+2;export{second}',
    "./unused.js": "throw 1",
  };
  const loaded = [];
  runProgram((name) => {
    loaded.push(name);
    return new Script(chunkFunction(chunks[name], ""));
  });
  t.same(loaded, ["./main.js", "./a.js"]);
  t.same(await globalThis.result, ["}})1", "}})12", "/", "/"]);
  t.same(loaded, ["./main.js", "./a.js", "./b.js"]);
  t.match(chunkFunction(chunks["./a.js"], ""), "{m:(function x$a$js(x){", "compiled with the chunk");
});

test("an export that is assigned later fails the build", async (t) => {
  t.throws(
    () => chunkFunction("var a,init=()=>{a=1};export{a,init}", ""),
    /exports a, which is assigned later/,
  );
});
