-- A wrk script that sends the requests of <like-button>.
-- Arguments: a file with one token a line, the kind of request, and a random seed. The kinds are:
--
--   hot        a write to one video
--   spread     a write to any video
--   paced      like spread, but 500 a second
--   public     a page without a token
--   gzip       like public, with a browser's Accept-Encoding
--   large      like public, from ten times as many videos
--   strong     a page with the user's own reactions
--   signed-in  like strong, but the own reactions may be as old as the counts
local ffi = require("ffi")
ffi.cdef("int clock_gettime(int clock, long *time);")

local tokens, kind = {}, nil
local videos = 100000
local random = math.random

local function milliseconds()
  local monotonic = 1
  local time = ffi.new("long[2]")
  ffi.C.clock_gettime(monotonic, time)
  return tonumber(time[0]) * 1e3 + tonumber(time[1]) / 1e6
end

-- Returns the milliseconds until the next write is due. The schedule is fixed, so a slow service gets as many writes.
local due
local function pace()
  local now = milliseconds()
  due = (due or now) + 2
  return math.max(0, due - now)
end

function init(args)
  for token in io.lines(args[1]) do tokens[#tokens + 1] = "Bearer " .. token end
  kind = args[2]
  math.randomseed(tonumber(args[3]))

  if kind == "large" then videos = 10 * videos end
  if kind == "paced" then delay = pace end -- wrk calls delay before each request
end

-- Chooses a video by Zipf's law.
local function video() return "video-" .. math.floor(videos ^ random()) end

local function write(id)
  local body = string.format('{"reaction":"%s","idempotencyKey":"%08x%08x%08x%08x"}',
    random(2) == 1 and "LIKE" or "DISLIKE", random(2 ^ 30), random(2 ^ 30), random(2 ^ 30), random(2 ^ 30))
  local headers = { Authorization = tokens[random(#tokens)], ["Content-Type"] = "application/json" }
  return wrk.format("PUT", "/v1/videos/" .. id .. "/reaction", headers, body)
end

function request()
  if kind == "hot" then return write("video-1") end
  if kind == "spread" or kind == "paced" then return write(video()) end
  local ids = {}
  for i = 1, 20 do ids[i] = "videoIds=" .. video() end
  local page = "/v1/reaction-counts:batchGet?" .. table.concat(ids, "&")
  if kind == "public" or kind == "large" then return wrk.format("GET", page) end
  if kind == "gzip" then return wrk.format("GET", page, { ["Accept-Encoding"] = "gzip, deflate, br, zstd" }) end
  if kind == "signed-in" then page = page .. "&allowStaleOwnReaction=true" end
  return wrk.format("GET", page .. "&ownReaction=true", { Authorization = tokens[random(#tokens)] })
end

-- Prints the result as the last line, in JSON.
function done(summary, latency)
  local e = summary.errors
  print(string.format('{"Calls":%d,"Failed":%d,"Micros":%d,"P99":%d}',
    summary.requests, e.connect + e.read + e.write + e.status + e.timeout, summary.duration, latency:percentile(99)))
end
