// SPDX-License-Identifier: Apache-2.0
//
// The resources that the system grants this process.
#pragma once

#include <cstddef>

namespace firn::server {

// Returns the open-file limit in effect.
std::size_t DescriptorLimit();
// Raises the open-file limit to the hard limit and returns the limit in effect.
std::size_t RaiseDescriptorLimit();

}  // namespace firn::server
