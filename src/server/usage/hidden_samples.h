// SPDX-License-Identifier: Apache-2.0
//
// Finds the sampled versions that a newer table, a memtable or a range tombstone hides.
#pragma once

#include <cstdint>
#include <span>

#include "base/strong_id.h"
#include "db/tree/view.h"
#include "server/usage/key_sample.h"

namespace firn::server {

// Counts hidden samples as old. They must come from `view`, in the order of their sources. Looks up
// ever more closely spaced samples until it has read about `bytes_max`; the others take the mean
// of their neighbours. A table that fails to read hides nothing.
void MarkHiddenSamples(const View& view, SequenceNumber latest, std::uint64_t bytes_max,
                       std::span<KeySample> samples);

}  // namespace firn::server
