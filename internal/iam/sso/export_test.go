package sso

import (
	"context"
	"encoding/json"

	"ostor/internal/iam/entity"
)

// Admit signs a person with these claims in, without asking the identity provider.
func (s *Service) Admit(ctx context.Context, claims map[string]any) (entity.ID, error) {
	// Go through JSON, so that the claims have the same types as those of a real token.
	token, err := json.Marshal(claims)
	if err != nil {
		return 0, err
	}
	var who person
	if err := json.Unmarshal(token, &who); err != nil {
		return 0, err
	}
	return s.admit(ctx, who)
}
