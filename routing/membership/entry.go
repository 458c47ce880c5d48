package membership

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"likewise/routing"
)

// identity identifies one process, that is, one run of a node from start to exit. memberlist treats each identity
// as a separate member, so a report that a node's old process is dead does not affect the node's new process.
type identity struct {
	name        string
	incarnation uint64
}

// String returns the member name that memberlist knows the process by: "name#incarnation".
func (id identity) String() string {
	return id.name + "#" + strconv.FormatUint(id.incarnation, 10)
}

func parseIdentity(memberName string) (identity, bool) {
	name, number, _ := strings.Cut(memberName, "#")
	incarnation, err := strconv.ParseUint(number, 10, 64)
	return identity{name, incarnation}, err == nil
}

// entry is the data that a node publishes about itself, as JSON in its memberlist metadata.
// Nodes ignore unknown fields, so a release may add a field. The JSON must fit in maxMetadataSize.
type entry struct {
	Region   routing.Region `json:"region"`
	PeerAddr string         `json:"peer_addr"`
	State    routing.State  `json:"state"`
	Version  string         `json:"version,omitempty"`
	// TopologyEpoch and TopologyHash identify the topology that the node uses.
	TopologyEpoch int64  `json:"epoch"`
	TopologyHash  uint64 `json:"hash"`
	// Primary is a checksum of the database identity that the node's last successful read of the topology returned.
	Primary uint32 `json:"primary,omitzero"`
	// Earlier lists the other primaries that nodes had published before that read began. See [entry.contradicts].
	Earlier primaries `json:"earlier,omitzero"`
	// Stale is true if the node's last read of the topology failed.
	Stale bool `json:"stale,omitzero"`
	// Admitted is true once the node has passed its startup checks: it ran for admissionPeriod, and did not have
	// to stop because of a duplicate name or a different database.
	Admitted bool `json:"admitted"`
}

// primaries holds values of entry.Primary, padded with zeros. The fixed length bounds the size of an entry.
type primaries [4]uint32

// contradicts reports whether two entries prove that their nodes use two primaries.
//
// Different identities are no proof, because one node may not have noticed a failover yet. But a database never
// returns to an earlier identity. So if each identity was read after the other, two databases exist.
func (e entry) contradicts(other entry) bool {
	return e.Primary != other.Primary && slices.Contains(e.Earlier[:], other.Primary) && slices.Contains(other.Earlier[:], e.Primary)
}

func (e entry) encode() []byte {
	metadata, _ := json.Marshal(e) // strings, numbers and booleans always encode
	return metadata
}

// member is one process of the cluster, as this node knows it.
type member struct {
	identity
	entry // zero until the process announces its entry

	gossipAddr netip.AddrPort
	deadSince  time.Time // zero while the failure detector considers the process alive
}

func (m member) alive() bool    { return m.deadSince.IsZero() }
func (m member) hasEntry() bool { return m.entry != entry{} }

// node converts m to a routing.Node. The node's state is Dead if m is not alive.
func (m member) node() routing.Node {
	n := routing.Node{Name: m.name, Incarnation: m.incarnation, Region: m.Region, PeerAddr: m.PeerAddr, State: m.State, Version: m.Version}
	if !m.alive() {
		n.State = routing.Dead
		n.Left = m.State == routing.Leaving
	}
	return n
}

// decodeEntry returns the entry in the metadata of process id.
// It returns the zero entry if the metadata is empty or invalid.
func decodeEntry(id identity, metadata []byte) (entry, error) {
	if len(metadata) == 0 {
		return entry{}, nil
	}

	var e entry
	if err := json.Unmarshal(metadata, &e); err != nil {
		return entry{}, fmt.Errorf("decoding gossip metadata: %w", err)
	}

	if err := (member{identity: id, entry: e}).node().Validate(); err != nil {
		return entry{}, fmt.Errorf("invalid gossip metadata: %w", err)
	}
	return e, nil
}
