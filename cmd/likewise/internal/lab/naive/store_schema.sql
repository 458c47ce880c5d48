CREATE TABLE naive_counts (
    video_id TEXT COLLATE "C" NOT NULL,
    shard INT8 NOT NULL,
    likes INT8 NOT NULL,
    dislikes INT8 NOT NULL,
    PRIMARY KEY (video_id, shard)
) WITH (fillfactor = 50); -- room to update a row in its page
CREATE TABLE naive_reactions (
    video_id TEXT COLLATE "C" NOT NULL,
    user_id TEXT COLLATE "C" NOT NULL,
    reaction INT2 NOT NULL,
    PRIMARY KEY (video_id, user_id)
);
