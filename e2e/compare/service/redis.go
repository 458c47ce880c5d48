package service

import (
	"context"
	"fmt"
	"strconv"

	"github.com/redis/rueidis"
)

// redis keeps a hash of reactions for each user ("u:"), a hash of counts for each video ("c:"),
// and the idempotency keys ("k:").
type redis struct {
	client rueidis.Client
	set    *rueidis.Lua
}

// NewRedis returns a Store on the Redis server at addr.
func NewRedis(addr string) (Store, error) {
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true, ForceSingleClient: true})
	return redis{client, rueidis.NewLuaScript(`
		if redis.call('SET', KEYS[3], 1, 'NX', 'EX', 86400) then
			local old = redis.call('HGET', KEYS[1], ARGV[1]) or '0'
			if old ~= ARGV[2] then
				if ARGV[2] == '0' then redis.call('HDEL', KEYS[1], ARGV[1])
				else redis.call('HSET', KEYS[1], ARGV[1], ARGV[2]); redis.call('HINCRBY', KEYS[2], ARGV[2], 1) end
				if old ~= '0' then redis.call('HINCRBY', KEYS[2], old, -1) end
			end
		end
		return {tonumber(redis.call('HGET', KEYS[2], '1') or 0), tonumber(redis.call('HGET', KEYS[2], '2') or 0)}`)}, err
}

func (r redis) Set(ctx context.Context, video, user, key string, reaction int64) (Item, error) {
	keys := []string{"u:" + user, "c:" + video, "k:" + user + ":" + video + ":" + key}
	counts, err := r.set.Exec(ctx, r.client, keys, []string{video, strconv.FormatInt(reaction, 10)}).AsIntSlice()
	if err != nil {
		return Item{}, err
	}
	return Item{video, counts[0], counts[1], reaction}, nil
}

func (r redis) Page(ctx context.Context, user string, videos []string) ([]Item, error) {
	var commands rueidis.Commands
	for _, video := range videos {
		commands = append(commands, r.client.B().Hmget().Key("c:"+video).Field("1", "2").Build())
	}
	if user != "" {
		commands = append(commands, r.client.B().Hmget().Key("u:"+user).Field(videos...).Build())
	}

	items := make([]Item, len(videos))
	for i, reply := range r.client.DoMulti(ctx, commands...) {
		values, err := reply.ToArray()
		if err != nil {
			return nil, err
		}

		// AsInt64 returns 0 and an error for a missing field.
		if i < len(videos) {
			items[i].VideoID = videos[i]
			items[i].Likes, _ = values[0].AsInt64()
			items[i].Dislikes, _ = values[1].AsInt64()
			continue
		}

		for j := range items {
			items[j].Own, _ = values[j].AsInt64()
		}
	}

	return items, nil
}

func (r redis) Verify(ctx context.Context) error {
	wrong, err := rueidis.NewLuaScript(`
		local drift, wrong = {}, 0
		local function each(prefix, visit)
			for _, key in ipairs(redis.call('KEYS', prefix .. '*')) do
				local hash = redis.call('HGETALL', key)
				for i = 1, #hash, 2 do visit(key:sub(3), hash[i], hash[i + 1]) end
			end
		end
		local function add(name, n) drift[name] = (drift[name] or 0) + n end
		each('u:', function(_, video, reaction) add(video .. ' ' .. reaction, 1) end)
		each('c:', function(video, reaction, count) add(video .. ' ' .. reaction, -tonumber(count)) end)
		for _, n in pairs(drift) do if n ~= 0 then wrong = wrong + 1 end end
		return wrong`).Exec(ctx, r.client, nil, nil).AsInt64()
	if wrong > 0 {
		return fmt.Errorf("%d counts are wrong", wrong)
	}
	return err
}
