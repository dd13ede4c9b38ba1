-- For wrk: sets or gets of a thousand keys by turns. Arguments: the method, the query, and "json" for values that need escapes.
-- Requests are made ahead, since wrk shares the processors with the server. Values have 256 bytes; each set changes its key's.
local keys = 1000
local headers = { ["Content-Type"] = "application/x-www-form-urlencoded" }
local requests = {}
local number = 0

-- As fleet and flannel keep them: quotes, braces and colons are escaped in a form, and quotes again in the answer.
local function json(i)
  local members = string.rep(string.format('"PublicIP":"%08d",', i), 11)
  local text = "{" .. members .. '"VNI":123456}'
  return (text:gsub("%W", function(character) return string.format("%%%02X", character:byte()) end))
end

function init(arguments)
  local method, query = arguments[1] or "GET", arguments[2] or ""
  for i = 1, 2 * keys do
    local path = "/v2/keys/bench/" .. (i % keys) .. query
    local form = "value=" .. (arguments[3] == "json" and json(i) or string.rep(string.format("%08d", i), 32))
    requests[i] = method == "PUT" and wrk.format(method, path, headers, form) or wrk.format(method, path)
  end
end

function request()
  number = number % #requests + 1
  return requests[number]
end
