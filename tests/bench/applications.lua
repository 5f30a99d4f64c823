-- Fills in a request template for wrk, and prints the result as one line of JSON. applications.py runs it.
--
-- Arguments: the template, a seed, the number of accounts, a file of targets, and "once" or "cycle".
-- There is no `response` function, because wrk would then copy every header and body into Lua.

local ffi = require("ffi")
ffi.cdef("typedef struct { long s, ns; } timespec; int clock_gettime(int clock, timespec *time);")
local CLOCK_MONOTONIC = 1

local random, format = math.random, string.format
local parts, fields, targets = {}, {}, {}
local used, payer = 0, 0
local accounts, is_once, begun_s, thread

local function now_s()
  local time = ffi.new("timespec")
  ffi.C.clock_gettime(CLOCK_MONOTONIC, time)
  return tonumber(time.s) + tonumber(time.ns) / 1e9
end

local function word() return random(0, 0x7fffffff) end

-- Even accounts have one asset, and odd ones the other.
local function account(distance) return format("user:%06d", (payer + 2 * distance) % accounts) end

-- Each value has a fixed length, so the template's Content-Length holds.
local values = {
  key = function() return format("%08x%08x%08x%08x", word(), word(), word(), word()) end,
  order = function() return format("%08x", word()) end,
  payer = function() return account(0) end,
  reserve = function() return account(1) end,
  payee = function() return account(random(2, accounts / 2 - 1)) end,
  fees = function() return payer % 2 == 0 and "fees:EUR" or "fees:USD" end,
  target = function() return targets[used % #targets + 1] end,
}

function setup(only) thread = only end

function init(arguments)
  for text, name in (arguments[1] .. "<>"):gmatch("(.-)<(%a*)>") do
    parts[#parts + 1] = text
    parts[#parts + 1] = ""
    fields[#fields + 1] = values[name]
  end
  math.randomseed(tonumber(arguments[2]))
  accounts, is_once = tonumber(arguments[3]), arguments[5] == "once"
  for line in io.lines(arguments[4]) do targets[#targets + 1] = line end
  begun_s = now_s()
end

function request()
  if is_once and used == #targets then
    -- wrk still needs a request. Repeating the last one is harmless.
    stopped_after_s = now_s() - begun_s
    wrk.thread:stop()
  else
    payer = random(0, accounts - 1)
    for number = 1, #fields do parts[2 * number] = fields[number]() end
    used = used + 1
  end
  return table.concat(parts)
end

function done(summary, latency)
  local errors = summary.errors
  print(format('{"answers": %d, "errors": %d, "lost": %d, "seconds": %f, "p50_us": %d, "p99_us": %d}',
    summary.requests, errors.status, errors.connect + errors.read + errors.write + errors.timeout,
    thread:get("stopped_after_s") or summary.duration / 1e6, latency:percentile(50), latency:percentile(99)))
end
