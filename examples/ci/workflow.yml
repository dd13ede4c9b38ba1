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
      - uses: actions/checkout@v4
      - run: npm install --global "${{ vars.ARGOSY_CLIENT }}"
      - env:
          AGENT_CREDENTIALS_DATA: ${{ secrets.ARGOSY_CREDENTIALS }}
          API_KEY: ${{ secrets.API_KEY }}
        run: |
          DOMAIN=shop.internal agent deploy --build -p shop

  preview:
    if: github.event.pull_request.head.repo.full_name == github.repository && github.event.action != 'closed'
    runs-on: ubuntu-latest
    environment: preview
    steps:
      - uses: actions/checkout@v4
      - run: npm install --global "${{ vars.ARGOSY_CLIENT }}"
      - env:
          AGENT_CREDENTIALS_DATA: ${{ secrets.ARGOSY_CREDENTIALS }}
          API_KEY: ${{ secrets.API_KEY }}
        run: |
          DOMAIN="$PROJECT.internal" agent deploy --build -p "$PROJECT"

  cleanup:
    if: github.event.pull_request.head.repo.full_name == github.repository && github.event.action == 'closed'
    runs-on: ubuntu-latest
    environment: preview
    steps:
      - run: npm install --global "${{ vars.ARGOSY_CLIENT }}"
      - env:
          AGENT_CREDENTIALS_DATA: ${{ secrets.ARGOSY_CREDENTIALS }}
        run: |
          agent project remove "$PROJECT" --volumes --confirm "$PROJECT"
          agent image remove "$PROJECT.project/$PROJECT-site"
