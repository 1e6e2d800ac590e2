# Alerts for Pinset. They need the job name "pinset", as in prometheus.yml. Alerts about the cluster come from its leader, so each comes once.
groups:
  - name: pinset-cluster
    rules:
      - alert: PinsetNoLeader
        expr: pinset_has_leader == 0 and pinset_is_member == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} has no leader, so nothing can be pinned or unpinned there. Run `pinset cluster status` on this machine: it names the
            peers that are missing. Start them, or repair the network between them.

      - alert: PinsetNoSpareVoter
        expr: pinset_voters > 2 and pinset_voters_reachable == pinset_quorum_size and pinset_is_leader == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The cluster of {{ $labels.instance }} works, but if one more peer fails, nothing can be pinned any more. Run `pinset cluster status` and start
            the peers that are missing. If a machine is gone for good, remove its peer with `pinset peers rm` and add a new one.

      - alert: PinsetMemberUnreachable
        expr: pinset_member_reachable == 0 and on (job, instance) pinset_is_leader == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The leader does not hear the peer {{ $labels.member }}. Check whether its machine runs, start the peer, and check the
            network. Until then, its pins have one copy less.

      - alert: PinsetMemberStuck
        expr: max by (job, member, obstacle) (pinset_member_obstacle{obstacle!~"behind|diverged"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The peer {{ $labels.member }} runs, but cannot confirm writes ({{ $labels.obstacle }}). Run `pinset cluster status`, which says what to do.

      - alert: PinsetStateDiffers
        expr: max by (job, member) (pinset_member_obstacle{obstacle="diverged"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The peer {{ $labels.member }} has another pinset than other voters, and refuses requests until you repair it. Run `pinset cluster status`, which
            says what to do.

      - alert: PinsetMemberBehind
        expr: >-
          pinset_member_applied_index < on (job, instance) group_left () (pinset_commit_index offset 2m)
          and on (job, instance, member_id) pinset_member_reachable == 1
          and on (job, instance) pinset_is_leader == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The peer {{ $labels.member }} is more than two minutes behind the leader. Look at the load and at the disk of its machine, and at the log of
            the peer.

      - alert: PinsetLeaderChangesOften
        expr: max by (job) (increase(pinset_leader_changes_total[1h])) > 5
        labels:
          severity: warning
        annotations:
          summary: >-
            The cluster had {{ $value | humanize }} new leaders in an hour. Writes wait during each change. Look for a slow disk, a busy machine or a bad
            network: the Grafana board shows the disk and the event loop of each peer.

      - alert: PinsetWritesFail
        expr: sum by (job, instance, result) (increase(pinset_writes_total{result=~"no-leader|overloaded|unknown|failed"}[10m])) > 3
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value | humanize }} writes at {{ $labels.instance }} ended with "{{ $labels.result }}" in the last 10 minutes. Run `pinset cluster status`
            there. Clients can repeat these writes.

  - name: pinset-peer
    rules:
      - alert: PinsetPeerDown
        expr: up{job="pinset"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            Prometheus gets no metrics from {{ $labels.instance }}. Check whether the machine and the peer run, and start the peer. The
            page "Targets" of Prometheus has the exact error.

      - alert: PinsetPeerHalted
        expr: pinset_has_halted == 1
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} does not take part in the cluster any more. Run `pinset cluster status` there to see the reason, such as a full or broken
            disk. Correct it, then start the peer again.

      - alert: PinsetPeerNotMember
        expr: pinset_is_member == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} runs, but does not belong to a cluster. Add it with `pinset peers add` on a member. If it was removed on purpose, stop it
            and delete it from the targets of Prometheus.

      - alert: PinsetSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(pinset_disk_sync_duration_seconds_bucket[10m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} needs {{ $value | humanizeDuration }} to store a change. This delays every write and can cost the leadership.
            Look for other programs that write much, and for a failing disk. Or move the data directory to an SSD.

      - alert: PinsetDataDiskNearlyFull
        expr: pinset_data_free_bytes < 1e9
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The disk with the data directory of {{ $labels.instance }} has only {{ $value | humanize1024 }}B left. When it is full, the peer cannot take
            part in the cluster. Delete other files, or run `pinset ipfs gc`.

      - alert: PinsetClockWrong
        expr: abs(pinset_clock_seconds - timestamp(pinset_clock_seconds)) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The clock of {{ $labels.instance }} differs from the clock of Prometheus by {{ $value | humanizeDuration }}. Pins may expire too early or too
            late. Set the clock, for example with an NTP service. If all peers have this alert, the clock of Prometheus is wrong.

      - alert: PinsetPeerBusy
        expr: nodejs_eventloop_lag_p99_seconds{job="pinset"} > 0.3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The process of {{ $labels.instance }} often answers {{ $value | humanizeDuration }} late, so it may lose the leadership. Look for other programs
            that use its CPU or memory, and for clients that list all pins again and again.

      - alert: PinsetFewFilesLeft
        expr: process_open_fds{job="pinset"} / process_max_fds{job="pinset"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has opened {{ $value | humanizePercentage }} of the files and connections that the system allows. Raise the limit
            `nofile` of its service or container, and start the peer again.

  - name: pinset-content
    rules:
      - alert: PinsetIpfsNodeDown
        expr: pinset_ipfs_up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The IPFS node of {{ $labels.instance }} does not answer, so its pins wait and its content is out of reach. Run `pinset id` there to see the
            reason. Start your Kubo again, or, with the built-in node, the peer.

      - alert: PinsetIpfsWritesFail
        expr: pinset_ipfs_writable == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} cannot store content, because its disk refuses writes. `pinset cluster status` shows the reason.

      - alert: PinsetIpfsDisconnected
        expr: pinset_ipfs_disconnected == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The IPFS nodes of {{ $labels.instance }} and {{ $labels.member }} cannot connect, so they cannot exchange content. `pinset cluster status`
            names the ports that you have to open.

      - alert: PinsetIpfsDiskNearlyFull
        expr: >-
          (pinset_ipfs_free_bytes + pinset_ipfs_reclaimable_bytes)
          / (pinset_ipfs_free_bytes + pinset_ipfs_used_bytes) < 0.05
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            The IPFS node of {{ $labels.instance }} has only {{ $value | humanizePercentage }} of its space left. Run `pinset ipfs gc`, remove pins, or
            add a peer and run `pinset rebalance`.

      - alert: PinsetBackupFailed
        expr: pinset_backup_failed == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} cannot write its backups. `pinset cluster status` on this machine gives the reason.

      - alert: PinsetOnHold
        expr: max by (job) (pinset_problem{feature="hold"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            The cluster is on hold after a restore or a recovery, so it serves no outsiders. Check what it has, and run `pinset cluster resume`.

      - alert: PinsetFeatureFailed
        expr: max by (job, feature, subject) (pinset_problem{feature!="hold"}) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.subject }} ({{ $labels.feature }}) has had a problem for an hour, so it may be out of date. `pinset cluster status` gives the reason.

      - alert: PinsetCopiesDamaged
        expr: sum by (job, instance) (pinset_copies{state=~"damaged|missing"}) > 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} has not repaired {{ $value }} damaged or missing copies yet. `pinset status --filter error` shows which. If no peer has
            the content, add the same files again.

      - alert: PinsetDiskLosesData
        expr: increase(pinset_damaged_blocks_total[1d]) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has found damaged or missing blocks in the last day. It repairs them from other peers. Check its disk, and run
            `pinset verify --content`.

      - alert: PinsetPinErrors
        expr: pinset_peer_pins{status="pin_error"} > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} cannot get the content of {{ $value }} pins. `pinset status --filter error` shows the reasons. When they are gone, run
            `pinset recover`.

      - alert: PinsetPinsUnreachable
        expr: avg_over_time(pinset_has_unreachable_pins[5m]) > 0.5
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            Some pins in the cluster of {{ $labels.instance }} have no reachable copy. `pinset status` shows which. Start the missing peers, and keep their
            disks. If the disks are lost, add the same files again.

      - alert: PinsetPinsBelowMinimum
        expr: pinset_unplaced_copies > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value }} copies are lost with a peer, and no other peer can take them, so their pins have fewer copies than their minimum. Start the missing
            peer, free space on the disks, or add a peer. The log of {{ $labels.instance }} has the reason.

      # If you add pins all the time, a few copies are always on their way. Then choose a higher number than 0.
      - alert: PinsetCopiesMissing
        expr: sum by (job, instance) (pinset_peer_pins{status=~"pin_queued|pinning|pin_error"}) > 0
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: >-
            For 6 hours, some pins have had fewer copies than they should: {{ $labels.instance }} still lacks {{ $value }} of them.
            `pinset status --filter queued,pinning,error` shows which.

      # Only for the `names` in prometheus.yml. 26 hours suit a nightly `pinset add`. The range bridges a time without measurements.
      - alert: PinsetNameStale
        expr: max by (job, name) (pinset_name_revision) == max by (job, name) (max_over_time(pinset_name_revision[1d] offset 26h))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            No complete `pinset add` of {{ $labels.name }} has arrived for 26 hours. Check its timer and its log. If the name is not in use any more, remove it
            from prometheus.yml.
