// Prints what llhttp, the HTTP parser of Node.js, makes of each line of a file.
//
// A line is the input of one connection in hexadecimal. Its result is one line with the complete
// requests. A request is its method, target, version, fields and body, each in hexadecimal.
"use strict";

const { readFileSync, writeFileSync } = require("node:fs");
const { HTTPParser, methods } = require("node:_http_common");

/** @param {string} text */
function hex(text) {
    return Buffer.from(text, "latin1").toString("hex");
}

/** @param {Buffer} input */
function decode(input) {
    const parser = new HTTPParser();
    const requests = [];
    let parts = [];
    let body = "";
    parser.initialize(HTTPParser.REQUEST, {});
    parser[HTTPParser.kOnHeadersComplete] = (major, minor, fields, method, target) => {
        parts = [methods[method], target, `${major}.${minor}`, (fields || []).join("\n")];
        body = "";
        return 0;
    };
    parser[HTTPParser.kOnBody] = (bytes, start = 0, count = bytes.length) => {
        body += bytes.toString("latin1", start, start + count);
    };
    parser[HTTPParser.kOnMessageComplete] = () => {
        requests.push([...parts, body].map((part) => hex(part || "")).join(","));
    };
    parser.execute(input);
    parser.close();
    return requests.join(" ");
}

const lines = readFileSync(process.argv[2], "latin1").split("\n");
writeFileSync(process.argv[3], lines.map((line) => decode(Buffer.from(line, "hex"))).join("\n"));
