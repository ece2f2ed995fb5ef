package cluster

import "testing"

func TestNodeWithoutLinkIsNotReached(t *testing.T) {
	t.Parallel()
	v := viewOf(Node{Name: "n2", Weight: 1})
	if v.reaches("n2") || v.isLinked("n2") {
		t.Errorf("reaches() = %t, isLinked() = %t, want false", v.reaches("n2"), v.isLinked("n2"))
	}
}

func TestRingsDifferIfGopushReplacesACometOfTheSameName(t *testing.T) {
	t.Parallel()
	self, other := Node{Name: "n1", Weight: 1, Self: true}, Node{Name: "n2", Weight: 1}
	before := newView([]Node{self, {Name: "n2", Weight: 1, Legacy: true}}, []Node{self}, nil, nil)
	if viewOf(self, other).hasSameRings(before) {
		t.Error("hasSameRings() = true, want false")
	}
}
