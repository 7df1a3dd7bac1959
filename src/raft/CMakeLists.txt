# SPDX-License-Identifier: Apache-2.0
# Consensus as a pure state machine. Its tests are in tests/raft.
firn_part(raft SOURCES log_overlay.cc membership.cc message.cc raft.cc USES limits base)
