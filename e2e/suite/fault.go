package suite

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"likewise/e2e/check"
)

// Fault breaks something and mends it.
type Fault struct {
	// Name says what breaks, such as "us-1 is killed".
	Name string
	// Inject breaks it, and returns when it is broken.
	Inject func(context.Context) error
	// Heal mends it, and returns when nothing of the fault is left. What the
	// service does afterwards to recover is not its business. It is called
	// once, and also when Inject failed or did not return in time: it must then
	// mend what may have been broken.
	Heal func(context.Context) error
	// Proof says, in a few words, by what one sees that the fault took hold. Its
	// error says that it did not: the scenario fails. It is asked right before Heal.
	// Nil: Inject alone proves it, by returning without an error.
	Proof func(context.Context) (string, error)
	// Hits says whether the fault hits a Set or Get: by those that it hits is seen
	// how long it took until it was noticed. Nil: it hits all.
	Hits func(check.OpSample) bool
	// CutOff names the regions that are promised no writes while it lasts.
	CutOff []string
}

// Injected is a fault that was injected. It is safe for concurrent use.
type Injected struct {
	fault  Fault
	clock  func() time.Duration
	report func(string)

	// Of Inject; written before Stage.Fault returns.
	called, returned time.Duration
	broken           bool // it failed

	// Written by the first Heal.
	once  sync.Once
	err   error
	over  time.Duration // when Heal had returned
	proof string
}

// errNoHold marks a fault without effect.
var errNoHold = errors.New("did not take hold, so this proves nothing")

// healTimeout bounds one Heal: starting a node or a database again takes long on
// a busy machine.
const healTimeout = time.Minute

// Heal asks the fault for its proof and heals it. Doing so again waits for the
// first and returns its error, so who heals by hand need not care whether it was
// done. A cancelled ctx holds it up in nothing.
func (i *Injected) Heal(ctx context.Context) error {
	i.once.Do(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healTimeout)
		defer cancel()
		unproven := i.prove(ctx)
		i.report("healing: " + i.fault.Name)
		err := i.fault.Heal(ctx)
		i.over = i.clock()
		if err != nil {
			err = fmt.Errorf("healing %q: %w", i.fault.Name, err)
		}
		i.err = errors.Join(unproven, err)
	})
	return i.err
}

// prove asks for the proof. A fault that could not be injected has none.
func (i *Injected) prove(ctx context.Context) (err error) {
	if i.fault.Proof == nil || i.broken {
		return nil
	}
	i.proof, err = i.fault.Proof(ctx)
	if err != nil {
		return fmt.Errorf("%q %w: %w", i.fault.Name, errNoHold, err)
	}
	return nil
}

func (i *Injected) inject(ctx context.Context) error {
	i.report(i.fault.Name)
	i.called = i.clock()
	err := i.fault.Inject(ctx)
	i.returned = i.clock()
	i.broken = err != nil
	if err != nil {
		return fmt.Errorf("injecting %q: %w", i.fault.Name, err)
	}
	return nil
}

// incident returns what the fault means for measurements, once it is healed.
func (i *Injected) incident() incident {
	return incident{
		name: i.fault.Name, called: i.called, returned: i.returned,
		hits: i.fault.Hits, cutOff: i.fault.CutOff,
	}
}
