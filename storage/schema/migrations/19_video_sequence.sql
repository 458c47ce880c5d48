-- The next sequence_number of the table videos. A change of a state locks the only row, so the numbers are in commit order.
CREATE TABLE IF NOT EXISTS {{.Schema}}likewise_video_sequence (
    id          INT8 NOT NULL,
    next_number INT8 NOT NULL,
    CONSTRAINT likewise_video_sequence_pkey PRIMARY KEY (id)
){{.Global}};

-- The numbers start at 1.
INSERT INTO {{.Schema}}likewise_video_sequence (id, next_number) VALUES (1, 1) ON CONFLICT (id) DO NOTHING;
