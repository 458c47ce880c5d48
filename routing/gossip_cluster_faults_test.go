//go:build faults

package routing

func (w *wires) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.side)
}

func (w *wires) cut(side int, addrs ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, addr := range addrs {
		w.side[addr] = side
	}
}
