version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    # A compromised release is usually withdrawn within days. Security updates do not wait.
    cooldown: { default-days: 7 }
    versioning-strategy: increase
    commit-message: { prefix: build, include: scope }
    groups:
      # Bun is the runtime and the compiler, so its updates need the benchmarks too.
      bun:
        patterns: [bun, "@types/bun"]
      minor:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
    commit-message: { prefix: ci, include: scope }
    groups:
      actions:
        patterns: ["*"]
