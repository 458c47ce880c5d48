# Reads coverage profiles. Prints the coverage and the uncovered blocks of each file of
# the CockroachDB dialect. Fails unless classify.go and cockroach.go are fully
# covered. Blocks that run only in negative controls are not counted, because the
# shipped binary does not contain them.
BEGIN {
	all["classify.go"]; all["cockroach.go"]
	shown["placement.go"]; shown["staleread.go"]
}
FNR > 1 {
	split($1, at, ":")
	file = at[1]; sub(/.*\//, "", file)
	if (!(file in all) && !(file in shown)) next
	block[$1] = file
	size[$1] = $2
	if ($3 > 0) ran[$1] = 1
}
function guarded(block,    at, from, line, n) {
	split(block, at, ":")
	split(at[2], from, ".")
	sub(/^likewise\//, "", at[1])
	for (n = 1; (getline line < at[1]) > 0 && n < from[1]; n++);
	close(at[1])
	return line ~ /if !?guard/
}
END {
	for (b in block) {
		if (!(b in ran) && guarded(b)) continue
		total[block[b]] += size[b]
		if (b in ran) done[block[b]] += size[b]
		else missed[block[b]] = missed[block[b]] "  has not run: " b "\n"
	}
	for (file in total) {
		printf "%6.1f %%  %s\n%s", 100 * done[file] / total[file], file, missed[file]
		if (file in all && done[file] < total[file]) short = 1
	}
	for (file in all) if (!(file in total)) { print "no coverage of " file; short = 1 }
	exit short
}
