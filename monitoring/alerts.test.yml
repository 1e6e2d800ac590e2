# Tests of alerts.yml: `promtool test rules alerts.test.yml`
evaluation_interval: 5m
rule_files:
  - alerts.yml

tests:
  - name: A healthy cluster has no alerts, also while pins arrive and one peer restarts
    interval: 1m
    input_series:
      - { series: 'up{job="pinset", instance="alice"}', values: '1x420' }
      - { series: 'up{job="pinset", instance="bob"}', values: '1x97 0x4 1x319' }
      - { series: 'pinset_has_leader{job="pinset", instance="alice"}', values: '1x97 0x4 1x319' }
      - { series: 'pinset_is_member{job="pinset", instance="alice"}', values: '1x420' }
      - { series: 'pinset_is_leader{job="pinset", instance="alice"}', values: '1x420' }
      - { series: 'pinset_has_halted{job="pinset", instance="alice"}', values: '0x420' }
      - { series: 'pinset_unplaced_copies{job="pinset", instance="alice"}', values: '0x97 5x4 0x319' }
      - { series: 'pinset_has_unreachable_pins{job="pinset", instance="alice"}', values: '0x97 1x3 0x320' }
      - { series: 'pinset_voters{job="pinset", instance="alice"}', values: '3x420' }
      - { series: 'pinset_voters_reachable{job="pinset", instance="alice"}', values: '3x97 2x4 3x319' }
      - { series: 'pinset_quorum_size{job="pinset", instance="alice"}', values: '2x420' }
      - {
          series: 'pinset_member_reachable{job="pinset", instance="alice", member="bob", member_id="B"}',
          values: '1x97 0x4 1x319',
        }
      - { series: 'pinset_commit_index{job="pinset", instance="alice"}', values: '0+1000x420' }
      - {
          series: 'pinset_member_applied_index{job="pinset", instance="alice", member="bob", member_id="B"}',
          values: '0+999x420',
        }
      - { series: 'pinset_leader_changes_total{job="pinset", instance="alice"}', values: '1x100 2x320' }
      - { series: 'pinset_writes_total{job="pinset", instance="alice", result="committed"}', values: '0+60x420' }
      - { series: 'pinset_writes_total{job="pinset", instance="alice", result="unknown"}', values: '0x100 1x320' }
      - {
          series: 'pinset_disk_sync_duration_seconds_bucket{job="pinset", instance="alice", le="0.01"}',
          values: '0+60x420',
        }
      - {
          series: 'pinset_disk_sync_duration_seconds_bucket{job="pinset", instance="alice", le="+Inf"}',
          values: '0+60x420',
        }
      - { series: 'pinset_data_free_bytes{job="pinset", instance="alice"}', values: '50e9x420' }
      - { series: 'pinset_clock_seconds{job="pinset", instance="alice"}', values: '1+60x420' }
      - { series: 'nodejs_eventloop_lag_p99_seconds{job="pinset", instance="alice"}', values: '0.02x420' }
      - { series: 'process_open_fds{job="pinset", instance="alice"}', values: '90x420' }
      - { series: 'process_max_fds{job="pinset", instance="alice"}', values: '1024x420' }
      - { series: 'pinset_ipfs_up{job="pinset", instance="alice"}', values: '1x420' }
      - { series: 'pinset_ipfs_free_bytes{job="pinset", instance="alice"}', values: '1e9x420' }
      - { series: 'pinset_ipfs_reclaimable_bytes{job="pinset", instance="alice"}', values: '20e9x420' }
      - { series: 'pinset_ipfs_used_bytes{job="pinset", instance="alice"}', values: '50e9x420' }
      - { series: 'pinset_peer_pins{job="pinset", instance="alice", status="pinned"}', values: '0+1x420' }
      - { series: 'pinset_peer_pins{job="pinset", instance="alice", status="pinning"}', values: '9x297 0x4 9x119' }
      - { series: 'pinset_peer_pins{job="pinset", instance="alice", status="pin_error"}', values: '0x97 1x4 0x319' }
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[7h]))
        eval_time: 7h
        exp_samples: []

  - name: Every alert fires, for the right peer
    interval: 1m
    input_series:
      # Alice leads. Bob is off, and Carol is slow.
      - { series: 'pinset_is_leader{job="pinset", instance="alice"}', values: '1x420' }
      - { series: 'pinset_unplaced_copies{job="pinset", instance="alice"}', values: '5x420' }
      - { series: 'pinset_has_unreachable_pins{job="pinset", instance="alice"}', values: '1x420' }
      - { series: 'pinset_voters{job="pinset", instance="alice"}', values: '3x420' }
      - { series: 'pinset_voters_reachable{job="pinset", instance="alice"}', values: '2x420' }
      - { series: 'pinset_quorum_size{job="pinset", instance="alice"}', values: '2x420' }
      - {
          series: 'pinset_member_reachable{job="pinset", instance="alice", member="bob", member_id="B"}',
          values: '0x420',
        }
      - {
          series: 'pinset_member_reachable{job="pinset", instance="alice", member="carol", member_id="C"}',
          values: '1x420',
        }
      - { series: 'pinset_commit_index{job="pinset", instance="alice"}', values: '0+1000x420' }
      - {
          series: 'pinset_member_applied_index{job="pinset", instance="alice", member="bob", member_id="B"}',
          values: '0x420',
        }
      - {
          series: 'pinset_member_applied_index{job="pinset", instance="alice", member="carol", member_id="C"}',
          values: '0+900x420',
        }
      - {
          series: 'pinset_member_obstacle{job="pinset", instance="alice", member="carol", obstacle="disk"}',
          values: '1x420',
        }
      - {
          series: 'pinset_member_obstacle{job="pinset", instance="alice", member="dave", obstacle="diverged"}',
          values: '1x420',
        }
      - { series: 'up{job="pinset", instance="bob"}', values: '0x420' }
      # Carol hears Alice, and not Bob. Only the leader reports that.
      - { series: 'pinset_is_leader{job="pinset", instance="carol"}', values: '0x420' }
      - {
          series: 'pinset_member_reachable{job="pinset", instance="carol", member="bob", member_id="B"}',
          values: '0x420',
        }
      - { series: 'pinset_leader_changes_total{job="pinset", instance="carol"}', values: '0+1x420' }
      - {
          series: 'pinset_disk_sync_duration_seconds_bucket{job="pinset", instance="carol", le="0.25"}',
          values: '0+30x420',
        }
      - {
          series: 'pinset_disk_sync_duration_seconds_bucket{job="pinset", instance="carol", le="0.5"}',
          values: '0+60x420',
        }
      - {
          series: 'pinset_disk_sync_duration_seconds_bucket{job="pinset", instance="carol", le="+Inf"}',
          values: '0+60x420',
        }
      - { series: 'nodejs_eventloop_lag_p99_seconds{job="pinset", instance="carol"}', values: '0.8x420' }
      # Other peers have the other problems.
      - { series: 'pinset_has_leader{job="pinset", instance="dave"}', values: '0x420' }
      - { series: 'pinset_is_member{job="pinset", instance="dave"}', values: '1x420' }
      - { series: 'pinset_writes_total{job="pinset", instance="dave", result="no-leader"}', values: '0+1x420' }
      - { series: 'pinset_has_leader{job="pinset", instance="erin"}', values: '0x420' }
      - { series: 'pinset_is_member{job="pinset", instance="erin"}', values: '0x420' }
      - { series: 'pinset_has_halted{job="pinset", instance="frank"}', values: '1x420' }
      - { series: 'pinset_data_free_bytes{job="pinset", instance="frank"}', values: '60e6x420' }
      - { series: 'pinset_clock_seconds{job="pinset", instance="grace"}', values: '90+60x420' }
      - { series: 'process_open_fds{job="pinset", instance="grace"}', values: '1000x420' }
      - { series: 'process_max_fds{job="pinset", instance="grace"}', values: '1024x420' }
      - { series: 'pinset_ipfs_up{job="pinset", instance="heidi"}', values: '0x420' }
      - { series: 'pinset_ipfs_writable{job="pinset", instance="ivan"}', values: '0x420' }
      - { series: 'pinset_ipfs_disconnected{job="pinset", instance="ivan", member="bob"}', values: '1x420' }
      - { series: 'pinset_backup_failed{job="pinset", instance="heidi"}', values: '1x420' }
      - { series: 'pinset_problem{job="pinset", instance="heidi", feature="follow", subject="docs"}', values: '1x420' }
      - { series: 'pinset_ipfs_free_bytes{job="pinset", instance="ivan"}', values: '1e9x420' }
      - { series: 'pinset_ipfs_used_bytes{job="pinset", instance="ivan"}', values: '99e9x420' }
      - { series: 'pinset_ipfs_reclaimable_bytes{job="pinset", instance="ivan"}', values: '0x420' }
      - { series: 'pinset_peer_pins{job="pinset", instance="ivan", status="pin_error"}', values: '4x420' }
      - { series: 'pinset_peer_pins{job="pinset", instance="ivan", status="pin_queued"}', values: '3x420' }
      - { series: 'pinset_copies{job="pinset", instance="ivan", state="damaged"}', values: '1x420' }
      - { series: 'pinset_problem{job="pinset", instance="ivan", feature="hold"}', values: '1x420' }
      - { series: 'pinset_damaged_blocks_total{job="pinset", instance="ivan"}', values: '0x100 2x320' }
    promql_expr_test:
      - expr: count by (alertname, instance, member) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples:
          - { labels: '{alertname="PinsetBackupFailed", instance="heidi"}', value: 1 }
          - { labels: '{alertname="PinsetClockWrong", instance="grace"}', value: 1 }
          - { labels: '{alertname="PinsetCopiesDamaged", instance="ivan"}', value: 1 }
          - { labels: '{alertname="PinsetCopiesMissing", instance="ivan"}', value: 1 }
          - { labels: '{alertname="PinsetDataDiskNearlyFull", instance="frank"}', value: 1 }
          - { labels: '{alertname="PinsetDiskLosesData", instance="ivan"}', value: 1 }
          - { labels: '{alertname="PinsetFeatureFailed"}', value: 1 }
          - { labels: '{alertname="PinsetFewFilesLeft", instance="grace"}', value: 1 }
          - { labels: '{alertname="PinsetIpfsDisconnected", instance="ivan", member="bob"}', value: 1 }
          - { labels: '{alertname="PinsetIpfsDiskNearlyFull", instance="ivan"}', value: 1 }
          - { labels: '{alertname="PinsetIpfsNodeDown", instance="heidi"}', value: 1 }
          - { labels: '{alertname="PinsetIpfsWritesFail", instance="ivan"}', value: 1 }
          - { labels: '{alertname="PinsetLeaderChangesOften"}', value: 1 }
          - { labels: '{alertname="PinsetMemberBehind", instance="alice", member="carol"}', value: 1 }
          - { labels: '{alertname="PinsetStateDiffers", member="dave"}', value: 1 }
          - { labels: '{alertname="PinsetMemberStuck", member="carol"}', value: 1 }
          - { labels: '{alertname="PinsetMemberUnreachable", instance="alice", member="bob"}', value: 1 }
          - { labels: '{alertname="PinsetNoLeader", instance="dave"}', value: 1 }
          - { labels: '{alertname="PinsetNoSpareVoter", instance="alice"}', value: 1 }
          - { labels: '{alertname="PinsetOnHold"}', value: 1 }
          - { labels: '{alertname="PinsetPeerBusy", instance="carol"}', value: 1 }
          - { labels: '{alertname="PinsetPeerDown", instance="bob"}', value: 1 }
          - { labels: '{alertname="PinsetPeerHalted", instance="frank"}', value: 1 }
          - { labels: '{alertname="PinsetPeerNotMember", instance="erin"}', value: 1 }
          - { labels: '{alertname="PinsetPinErrors", instance="ivan"}', value: 1 }
          - { labels: '{alertname="PinsetPinsBelowMinimum", instance="alice"}', value: 1 }
          - { labels: '{alertname="PinsetPinsUnreachable", instance="alice"}', value: 1 }
          - { labels: '{alertname="PinsetSlowDisk", instance="carol"}', value: 1 }
          - { labels: '{alertname="PinsetWritesFail", instance="dave"}', value: 1 }

  - name: a name is stale after 26 hours without a write, also if it does not exist, but not because one peer is behind
    interval: 5m
    input_series:
      - { series: 'pinset_name_revision{job="pinset", instance="alice", name="nightly"}', values: '7x287 9x60' }
      - { series: 'pinset_name_revision{job="pinset", instance="bob", name="nightly"}', values: '7x348' }
      - { series: 'pinset_name_revision{job="pinset", instance="alice", name="stopped"}', values: '8x348' }
      - { series: 'pinset_name_revision{job="pinset", instance="alice", name="mistyped"}', values: '0x348' }
    promql_expr_test:
      - expr: ALERTS{alertname="PinsetNameStale"}
        eval_time: 25h
        exp_samples: []
      - expr: count by (name) (ALERTS{alertname="PinsetNameStale", alertstate="firing"})
        eval_time: 28h
        exp_samples:
          - { labels: '{name="mistyped"}', value: 1 }
          - { labels: '{name="stopped"}', value: 1 }
