package kvcluster

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The reasons why a watch ends or a lock cannot be taken, for errors.Is. The error also wraps the status of the call.
var (
	// ErrTooOld means that the changes after the timestamp are gone. Read the keys again, and watch from there.
	ErrTooOld = errors.New("the watch is too far behind")
	// ErrDenied means that the caller lacks a right, or that its credential is invalid.
	ErrDenied = errors.New("access is denied")
	// ErrNeedsUpgrade means that some node is too old for the call.
	ErrNeedsUpgrade = errors.New("all nodes must be upgraded first")
	// ErrRefused means any other reason, such as an invalid span or too many watches on one connection.
	ErrRefused = errors.New("the request was refused")
)

// refusal returns the error with its reason if it is final, and nil if another attempt may succeed.
func refusal(err error) error {
	var reason error
	switch code := status.Code(err); {
	// Nodes that do not know the call return the same code as those that wait for the others.
	case code == codes.Unimplemented:
		reason = ErrNeedsUpgrade
	case code == codes.PermissionDenied, code == codes.Unauthenticated:
		reason = ErrDenied
	case detail(err).GetTooOld() != nil:
		reason = ErrTooOld
	case verdict(err) == refused:
		reason = ErrRefused
	default:
		return nil
	}
	return fmt.Errorf("%w: %w", reason, err)
}
