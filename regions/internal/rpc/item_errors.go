package rpc

import (
	"context"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/anypb"

	likewisev1 "likewise/proto/likewise/v1"
)

// Outcome is the result of one item of a batch: a value or an error.
type Outcome[T any] struct {
	Value T
	Err   error
}

// ItemErrors converts, counts and logs the errors of the items of one batch. It is not safe for concurrent use.
type ItemErrors struct {
	observer  *Observer
	procedure string
	succeeded int
	failures  map[failureClass]failures
}

// failures holds the first error and the number of failed items, for the items of a batch that share a
// failureClass.
type failures struct {
	first     error
	requestID zap.Field // of the first error
	count     int
}

// ItemErrors returns an empty recorder for the item results of one batch call. procedure is the RPC's name, which
// labels the metrics and the log lines.
func (o *Observer) ItemErrors(procedure string) *ItemErrors {
	return &ItemErrors{observer: o, procedure: procedure}
}

// Add records the result of one item, and converts err to the public error that a call for this item alone would
// have got. It returns nil if err is nil.
func (e *ItemErrors) Add(ctx context.Context, err error) *likewisev1.ItemError {
	if err == nil {
		e.succeeded++
		return nil
	}

	if e.failures == nil {
		e.failures = make(map[failureClass]failures)
	}

	public := publicError(ctx, err)
	class := classify(ctx, public, err)

	failed := e.failures[class]
	failed.count++
	if failed.first == nil {
		failed.first = err
		failed.requestID = identifyBatch(ctx)
	}
	e.failures[class] = failed

	return ToItemError(public)
}

// Report counts the recorded items, and logs one failure for each error code. Call it once, after the last Add.
func (e *ItemErrors) Report() {
	if e.succeeded > 0 {
		e.observer.batchItems.WithLabelValues(e.procedure, labelOK).Add(float64(e.succeeded))
	}

	for class, failed := range e.failures {
		e.observer.batchItems.WithLabelValues(e.procedure, class.label).Add(float64(failed.count))
		e.observer.logFailure(class.level, failed.first,
			zap.String("procedure", e.procedure), zap.String("code", class.label), zap.Int("items", failed.count), failed.requestID)
	}
}

// ToItemError converts a public error into the error of one item of a batch.
func ToItemError(public *connect.Error) *likewisev1.ItemError {
	item := &likewisev1.ItemError{Code: public.Code().String(), Message: public.Message()}
	for _, detail := range public.Details() {
		item.Details = append(item.Details, &anypb.Any{TypeUrl: "type.googleapis.com/" + detail.Type(), Value: detail.Bytes()})
	}
	return item
}
