// SPDX-License-Identifier: Apache-2.0
//
// Asserts the invariants (docs/internals/invariants.md) of an edit that this process made, before
// it is logged. Not for edits from a manifest: Version::Apply reports their faults as kCorruption.
#pragma once

namespace firn {

class Version;
class VersionSet;
struct VersionEdit;

// `after` is the current version of `before` with the edit applied.
void AssertEditIsSound(const VersionEdit& edit, const VersionSet& before, const Version& after);

}  // namespace firn
