package raftstore

import (
	"context"
	"errors"
	"fmt"
)

// ErrDifferent is in the chain of the error of [Compare] if both sides are readable, and differ.
var ErrDifferent = errors.New("the copy is not equal")

// Compare reads everything that [Copy] carries from both sides, and returns nil if it is the same.
// Close and reopen your own stores first. It opens the session of a replica again by itself.
func Compare(ctx context.Context, target, source Stores, options CopyOptions) error {
	if err := compare(ctx, target, source, options); err != nil {
		return &Error{Code: codeOf(err), Cause: err, Message: fmt.Sprintf("Cannot confirm the copy: %v", err)}
	}
	return nil
}

func compare(ctx context.Context, target, source Stores, options CopyOptions) error {
	keys, err := options.keys()
	if err != nil {
		return err
	}
	state, err := readAgain(ctx, source, keys)
	if err != nil {
		return fmt.Errorf("in the source, %w", err)
	}
	copied, err := readAgain(ctx, target, keys)
	if err != nil {
		return fmt.Errorf("in the target, %w", err)
	}
	if err := state.requireSame(copied); err != nil {
		return fmt.Errorf("%w, because %w", ErrDifferent, err)
	}
	return nil
}

func readAgain(ctx context.Context, stores Stores, keys []stableKey) (*nodeState, error) {
	if stores.hasNil() {
		return nil, errors.New("a store is nil")
	}
	// A session keeps the stable keys and the log's range in memory.
	if replica, ok := stores.Stable.(*Store); ok {
		// Only a stream that is up can be restarted.
		if _, err := replica.session.await(); err != nil {
			return nil, err
		}
		if _, err := replica.session.reopen(); err != nil {
			return nil, err
		}
	}
	return readState(ctx, stores, keys)
}
