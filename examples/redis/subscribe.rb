# This program subscribes to new messages.
require "redis"

Redis.new(port: 6969).subscribe("hello") do |on|
  on.message { |key, text| puts "#{key} #{text}" }
end
