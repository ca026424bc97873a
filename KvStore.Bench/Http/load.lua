-- The script of Wrk.cs. Its arguments are a file with lines "METHOD TARGET BODY", and a seed. It sends random lines.
local requests = {}

function init(arguments)
  for line in io.lines(arguments[1]) do
    local method, target, body = line:match("^(%S+) (%S+) (.*)$")
    requests[#requests + 1] = wrk.format(method, target, nil, body ~= "" and body or nil)
  end
  math.randomseed(tonumber(arguments[2]))
end

function request()
  return requests[math.random(#requests)]
end

-- Prints one line: requests, microseconds, failures, and the latency in the middle of each thousandth of the requests.
function done(summary, latency)
  local errors = summary.errors
  local failures = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  io.write(string.format("result %d %d %d", summary.requests, summary.duration, failures))
  for step = 0, 999 do
    io.write(string.format(" %d", latency:percentile((step + 0.5) / 10)))
  end
  io.write("\n")
end
