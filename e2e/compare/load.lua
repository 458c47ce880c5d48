-- A wrk script that sends the requests of <like-button>.
-- Arguments: a file with one token a line, the kind of request (hot, spread, public, gzip or signed-in),
-- and a random seed.
local tokens, kind = {}, nil
local random = math.random

function init(args)
  for token in io.lines(args[1]) do tokens[#tokens + 1] = "Bearer " .. token end
  kind = args[2]
  math.randomseed(tonumber(args[3]))
end

-- Chooses one of 100,000 videos by Zipf's law.
local function video() return "video-" .. math.floor(100000 ^ random()) end

local function write(id)
  local body = string.format('{"reaction":"%s","idempotencyKey":"%08x%08x%08x%08x"}',
    random(2) == 1 and "LIKE" or "DISLIKE", random(2 ^ 30), random(2 ^ 30), random(2 ^ 30), random(2 ^ 30))
  local headers = { Authorization = tokens[random(#tokens)], ["Content-Type"] = "application/json" }
  return wrk.format("PUT", "/v1/videos/" .. id .. "/reaction", headers, body)
end

function request()
  if kind == "hot" then return write("video-1") end
  if kind == "spread" then return write(video()) end
  local ids = {}
  for i = 1, 20 do ids[i] = "videoIds=" .. video() end
  local page = "/v1/reaction-counts:batchGet?" .. table.concat(ids, "&")
  if kind == "public" then return wrk.format("GET", page) end
  if kind == "gzip" then return wrk.format("GET", page, { ["Accept-Encoding"] = "gzip" }) end
  return wrk.format("GET", page .. "&ownReaction=true", { Authorization = tokens[random(#tokens)] })
end

-- Prints the result as the last line, in JSON.
function done(summary, latency)
  local e = summary.errors
  print(string.format('{"Calls":%d,"Failed":%d,"Micros":%d,"P99":%d}',
    summary.requests, e.connect + e.read + e.write + e.status + e.timeout, summary.duration, latency:percentile(99)))
end
