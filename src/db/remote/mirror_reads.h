// SPDX-License-Identifier: Apache-2.0
//
// Answers reads from one state of a mirror, as a member would.
//
// A state has the time of the cluster's log, which stands still while the cluster is quiet (I-R46).
// A key that is in the state may therefore have expired since, or may have been renewed by a write
// that is still on its way. Only the cluster can tell, so a read gives up at such a key.
#pragma once

#include <cstdint>
#include <optional>

#include "db/remote/connection.h"
#include "db/remote/mirror_store.h"
#include "db/write/key_set.h"

namespace firn::remote {

struct ExpiryRule {
  bool Hides(std::uint64_t expires_at_ms) const {
    return expires_at_ms != 0 && expires_at_ms <= hidden_up_to_ms;
  }
  bool Doubts(std::uint64_t expires_at_ms) const {
    return expires_at_ms != 0 && expires_at_ms <= doubted_up_to_ms;
  }

  std::uint64_t hidden_up_to_ms = 0;
  std::uint64_t doubted_up_to_ms = 0;
};

// What a transaction has read from one state.
struct ServedKeys {
  KeySet keys{};
  std::uint64_t earliest_expiry_ms = UINT64_MAX;
};

// Returns nullopt at a key whose expiry is in doubt. The response has no point. `served` may be
// null.
Result<std::optional<ReadResponse>> ReadFromRows(const MirrorRows& rows, const ReadRequest& request,
                                                 const ExpiryRule& rule, ServedKeys* served);

// Whether `later` has the same rows as `earlier` among those keys, and none can have expired by
// `time_ms`.
Result<bool> AreUnchanged(const ServedKeys& served, const MirrorRows& earlier,
                          const MirrorRows& later, std::uint64_t time_ms);

}  // namespace firn::remote
