# Save this as .github/workflows/deploy.yml, and replace .internal with your domain.
name: Deploy
on:
  push:
    branches: [main]
  pull_request:
    types: [opened, reopened, synchronize, closed]

permissions:
  contents: read
concurrency: deploy-${{ github.event.number || 'main' }}
env:
  PROJECT: pr-${{ github.event.number }}

# Pull requests from forks get no secrets, and so no preview.
jobs:
  production:
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    environment: production
    steps:
      - uses: actions/checkout@v5
      - &node
        uses: actions/setup-node@v5
        with:
          node-version: 24
          # Otherwise it fails in a repository whose package.json names pnpm, which is not installed.
          package-manager-cache: false
      - &install
        name: Install the client
        env:
          ARGOSY_CLIENT: ${{ vars.ARGOSY_CLIENT }}
        run: |
          curl -fsSL "$ARGOSY_CLIENT" -o "$RUNNER_TEMP/client.tgz"
          npm install --global "$RUNNER_TEMP/client.tgz"
      - &ssh
        name: Set up ssh
        env:
          SSH_KEY: ${{ secrets.SSH_KEY }}
          SSH_KNOWN_HOSTS: ${{ vars.SSH_KNOWN_HOSTS }}
        run: |
          umask 077
          mkdir -p ~/.ssh
          printf '%s\n' "$SSH_KEY" | tr -d '\r' > ~/.ssh/argosy
          printf '%s\n' "$SSH_KNOWN_HOSTS" | tr -d '\r' >> ~/.ssh/known_hosts
          printf '%s\n' 'Match user argosy-api' 'IdentityFile ~/.ssh/argosy' 'StrictHostKeyChecking yes' >> ~/.ssh/config
      - env:
          AGENT_CREDENTIALS_DATA: ${{ secrets.ARGOSY_CREDENTIALS }}
          API_KEY: ${{ secrets.API_KEY }}
        run: |
          agent backup run -p shop
          DOMAIN=shop.internal agent deploy --build -p shop

  preview:
    if: github.event.pull_request.head.repo.full_name == github.repository && github.event.action != 'closed'
    runs-on: ubuntu-latest
    environment: preview
    steps:
      - uses: actions/checkout@v5
      - *node
      - *install
      - *ssh
      - env:
          AGENT_CREDENTIALS_DATA: ${{ secrets.ARGOSY_CREDENTIALS }}
          API_KEY: ${{ secrets.API_KEY }}
        run: |
          DOMAIN="$PROJECT.internal" agent deploy --build -p "$PROJECT" --lifetime 14d

  cleanup:
    if: github.event.pull_request.head.repo.full_name == github.repository && github.event.action == 'closed'
    runs-on: ubuntu-latest
    environment: preview
    steps:
      - *node
      - *install
      - *ssh
      - env:
          AGENT_CREDENTIALS_DATA: ${{ secrets.ARGOSY_CREDENTIALS }}
        run: |
          projects=$(agent project list)
          if grep -q "^$PROJECT " <<<"$projects"; then agent project remove "$PROJECT" --volumes --confirm "$PROJECT"; fi
