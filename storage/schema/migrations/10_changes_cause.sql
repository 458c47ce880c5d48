-- Why the reaction changed. NULL means that the user changed it. The column has no default, so that no database rewrites the log.
ALTER TABLE {{.Schema}}changes ADD COLUMN IF NOT EXISTS cause INT2;
