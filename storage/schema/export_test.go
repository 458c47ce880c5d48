package schema

// SlotColumns maps each REGIONAL BY ROW table that a topology plan moves to its slot column.
func SlotColumns() map[string]string {
	columns := map[string]string{}
	for _, t := range slotColumns() {
		columns[t.table] = t.slot
	}
	return columns
}

// IsChangeOf reports whether a job with this description changes the database.
func IsChangeOf(database, description string) bool {
	return schemaChange{Description: description}.affects(database)
}
