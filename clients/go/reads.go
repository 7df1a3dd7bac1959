// SPDX-License-Identifier: Apache-2.0

// The reads of a view that may need several requests.

package firn

import (
	"context"
	"iter"
	"math"
	"time"

	pb "firn.example/firn/firnv1"
)

// A ScanOption changes what a scan returns.
type ScanOption func(*scanSettings)

type scanSettings struct {
	isReverse  bool
	isKeysOnly bool
	limit      int
	// A transaction may hide some of the stored entries, so for its reads the limit is only a hint.
	mayExceedLimit bool
}

// Reverse starts at the last key of the range.
func Reverse() ScanOption { return func(s *scanSettings) { s.isReverse = true } }

// KeysOnly leaves out the values, which are then nil.
func KeysOnly() ScanOption { return func(s *scanSettings) { s.isKeysOnly = true } }

// Limit ends the scan after n entries. Unlike a break, it also keeps the cluster from reading more.
func Limit(n int) ScanOption { return func(s *scanSettings) { s.limit = n } }

func scanSettingsOf(options []ScanOption) scanSettings {
	s := scanSettings{limit: math.MaxInt}
	for _, option := range options {
		option(&s)
	}
	return s
}

func (v *view) scan(ctx context.Context, keyspace *pb.KeyspaceId, keys Range, s scanSettings) iter.Seq2[Entry, error] {
	// The first page is small, because the loop may end early. Pages grow until they take a good part
	// of the timeout.
	const firstPageBytes, pageBytesMax = 128 << 10, 8 << 20
	return func(yield func(Entry, error) bool) {
		span, pageBytes, step := keys.span(keyspace), firstPageBytes, s.limit
		for left := s.limit; span != nil && left > 0; {
			query := &pb.Query{Span: span, Reverse: s.isReverse, Limit: uint32(min(left, math.MaxInt32))}
			if s.isKeysOnly {
				query.Content = pb.Query_CONTENT_KEYS
			}
			sentAt := time.Now()
			response, err := v.read(ctx, &pb.ReadRequest{Queries: []*pb.Query{query}, PageBytes: uint32(pageBytes)}, false)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			if time.Since(sentAt) < v.client.url.timeout/16 {
				pageBytes = min(4*pageBytes, pageBytesMax)
			}
			result := response.Results[0]
			for _, stored := range result.Entries {
				entry := entryOf(stored)
				if s.isKeysOnly {
					entry.Value = nil
				}
				if !yield(entry, nil) {
					return
				}
			}
			if span, left = result.Rest, left-len(result.Entries); span != nil {
				span.Keyspace = keyspace
			}
			if left <= 0 && s.mayExceedLimit {
				step = 2 * min(step, 1<<20)
				left = step
			}
		}
	}
}

func (v *view) count(ctx context.Context, keyspace *pb.KeyspaceId, keys Range) (int, error) {
	count := 0
	for span := keys.span(keyspace); span != nil; {
		span.Keyspace = keyspace
		response, err := v.read(ctx, &pb.ReadRequest{Queries: []*pb.Query{{Span: span, Content: pb.Query_CONTENT_COUNT}}}, false)
		if err != nil {
			return 0, err
		}
		count, span = count+int(response.Results[0].Count), response.Results[0].Rest
	}
	return count, nil
}

// multiGet returns an entry for each key, whose value is nil if the key is missing.
//
// A request has at most twice the keys that the last one returned, so that large values do not
// cause the same keys to be sent over and over.
func (v *view) multiGet(ctx context.Context, keyspace *pb.KeyspaceId, keys []string) ([]Entry, error) {
	const keysMax, requestBytes = 4096, 256 << 10
	if _, err := v.state(); err != nil {
		return nil, err
	}
	entries := make([]Entry, 0, len(keys))
	for step := keysMax; len(entries) < len(keys); {
		rest, request, bytes := keys[len(entries):], &pb.ReadRequest{}, 0
		for i := 0; i < min(step, len(rest)) && bytes < requestBytes; i++ {
			request.Queries = append(request.Queries, &pb.Query{Span: keySpan(keyspace, rest[i])})
			bytes += spanBytes(request.Queries[i].Span)
		}
		response, err := v.read(ctx, request, len(request.Queries) < len(rest))
		if err != nil {
			return nil, err
		}
		step = 0
		for i, result := range response.Results {
			if result.Rest != nil {
				break
			}
			entry := Entry{Key: rest[i]}
			if len(result.Entries) > 0 {
				entry = entryOf(result.Entries[0])
			}
			entries, step = append(entries, entry), min(step+2, keysMax)
		}
		if step == 0 {
			return nil, malformedError("a read has made no progress")
		}
	}
	return entries, nil
}

func valuesOf(entries []Entry, err error) ([][]byte, error) {
	if err != nil {
		return nil, err
	}
	values := make([][]byte, len(entries))
	for i, entry := range entries {
		values[i] = entry.Value
	}
	return values, nil
}

func onlyEntryOf(entries []Entry, err error) (Entry, error) {
	switch {
	case err != nil:
		return Entry{}, err
	case entries[0].Value == nil:
		return Entry{}, ErrNotFound
	}
	return entries[0], nil
}
